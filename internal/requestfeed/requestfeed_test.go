package requestfeed

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
)

func requestFrom(agent string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("User-Agent", agent)
	return r
}

// serve records n requests with the given status, as an edge does.
func serve(f *Feed, n, status int) {
	r := requestFrom("curl/8")
	for range n {
		if ticket := f.Begin(r); ticket != nil {
			f.Finish(ticket, Request{Status: status})
		}
	}
}

func TestRecordsOnlyUsersAfterFirstRead(t *testing.T) {
	var f Feed
	if f.Begin(requestFrom("curl/8")) != nil {
		t.Error("Begin before the first read: got a ticket, want nil")
	}
	f.Read("", 0)
	for agent, want := range map[string]bool{"curl/8": true, "": true, LoadAgent + "1": false, "ELB-HealthChecker/2.0": false} {
		if got := f.Begin(requestFrom(agent)) != nil; got != want {
			t.Errorf("request of the agent %q is recorded: got %v, want %v", agent, got, want)
		}
	}
}

func TestPages(t *testing.T) {
	var f Feed
	start := f.Read("", 0)
	ticket := f.Begin(requestFrom("curl/8"))
	serve(&f, 1, 504)
	// A reader that has missed a response asks for the same page again.
	var page Page
	for range 2 {
		page = f.Read(start.Session, start.Next)
		if len(page.Finished) != 1 || page.Finished[0].Status != 504 || len(page.InFlight) != 1 {
			t.Fatalf("first page: got %+v, want one 504 and one request in flight", page)
		}
	}
	f.Finish(ticket, Request{Status: 200})
	page = f.Read(page.Session, page.Next)
	if page.Session != start.Session || len(page.Finished) != 1 || page.Finished[0].Status != 200 || len(page.InFlight) != 0 {
		t.Errorf("second page: got %+v, want only one 200, in the session %s", page, start.Session)
	}
}

func TestOverflowBeginsNewSession(t *testing.T) {
	for n, lost := range map[int]bool{capacity: false, capacity + 1: true} {
		var f Feed
		start := f.Read("", 0)
		serve(&f, n, 200)
		page := f.Read(start.Session, start.Next)
		if got := page.Session != start.Session; got != lost {
			t.Errorf("new session after %d unread requests: got %v, want %v", n, got, lost)
		}
		if !lost && len(page.Finished) != n {
			t.Errorf("finished requests: got %d, want %d", len(page.Finished), n)
		}
	}
}

func TestSlowReaderNoticesLoss(t *testing.T) {
	var f Feed
	slow := f.Read("", 0)
	fast := slow
	for range 3 {
		serve(&f, capacity, 200)
		fast = f.Read(fast.Session, fast.Next)
	}
	if got := f.Read(slow.Session, slow.Next).Session; got == slow.Session {
		t.Errorf("session of a reader that has lost requests: got %s again, want a new session", got)
	}
}

func TestServeHTTP(t *testing.T) {
	var f Feed
	for query, want := range map[string]int{"?next=0": 200, "?next=-1": 400, "": 400} {
		w := httptest.NewRecorder()
		f.ServeHTTP(w, httptest.NewRequest(http.MethodGet, Path+query, nil))
		if w.Code != want {
			t.Errorf("status for the query %q: got %d, want %d", query, w.Code, want)
		}
		var page Page
		err := json.Unmarshal(w.Body.Bytes(), &page)
		if want == http.StatusOK && (err != nil || page.Session == "") {
			t.Errorf("body for the query %q: got %q, want a page with a session", query, w.Body)
		}
	}
}

func TestWhichRequestsAreNoHits(t *testing.T) {
	for _, c := range []struct {
		agent, header string
		want          bool
	}{
		{"ELB-HealthChecker/2.0", "", true},
		{LoadAgent + "1", "true", true},
		{LoadAgent + "1", "", false},
		{"curl/8", "true", false},
	} {
		r := requestFrom(c.agent)
		r.Header.Set(UncountedHeader, c.header)
		if got := IsUncounted(r); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
