package fault

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/clock"
)

// must parses faults and numbers them.
func must(t testing.TB, texts ...string) []Leased {
	t.Helper()
	var out []Leased
	for i, text := range texts {
		f, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, Leased{ID: string(rune('1' + i)), Fault: f})
	}
	return out
}

func texts(faults []Leased) string {
	var out []string
	for _, f := range faults {
		out = append(out, f.ID+": "+f.Fault.String())
	}
	return strings.Join(out, "; ")
}

func TestLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSet("n1")
		s.Put(must(t, "disk n1 full", "snapshots edge1,edge2 old")...)
		time.Sleep(2 * time.Second)
		s.Put(must(t, "disk n1 full", "snapshots edge1,edge2 old")...) // renews both
		time.Sleep(2 * time.Second)
		faults, left := s.List()
		if got := texts(faults); got != "1: disk n1 full; 2: snapshots edge1,edge2 old" || left != time.Second {
			t.Errorf("in force: %s, for %v", got, left)
		}
		spoiled, changed := s.Snapshots("edge2")
		if spared, _ := s.Snapshots("edge3"); spoiled != Old || spared != "" {
			t.Errorf("snapshots of edge2 and edge3: %q, %q", spoiled, spared)
		}
		time.Sleep(time.Second)
		<-changed
		spoiled, _ = s.Snapshots("edge2")
		if faults, left := s.List(); len(faults) != 0 || left != 0 || s.Disk(Write).Err != nil || spoiled != "" {
			t.Errorf("after the lease: %s, for %v", texts(faults), left)
		}
		s.Put(must(t, "disk n1 full")...)
		s.Put()
		if faults, _ := s.List(); len(faults) != 0 {
			t.Errorf("cleared, but in force: %s", texts(faults))
		}
	})
}

func TestDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSet("n1")
		outcome := func(op Operation) (Outcome, time.Duration) {
			began := time.Now()
			out := s.Disk(op)
			return out, time.Since(began)
		}
		s.Put(must(t, "disk n1 slow 50ms", "disk n1 read-error")...)
		if out, took := outcome(Sync); out.Err != nil || took != 50*time.Millisecond {
			t.Errorf("slow sync: %v after %v", out.Err, took)
		}
		if out, took := outcome(Write); out.Err != nil || took != 0 || string(out.Reaches([]byte("abc"))) != "abc" {
			t.Errorf("write: %v after %v", out.Err, took)
		}
		if out, _ := outcome(Read); out.Err != syscall.EIO {
			t.Errorf("read: %v", out.Err)
		}
		s.Put(must(t, "disk n1 hang")...)
		if out, took := outcome(Write); out.Err != nil || took != Lease {
			t.Errorf("hung write: %v after %v", out.Err, took)
		}
		s.Put(must(t, "disk n1 full")...)
		if out, _ := outcome(Write); out.Err != syscall.ENOSPC {
			t.Errorf("full: %v", out.Err)
		}
		for text, ok := range map[string]func(string) bool{
			"disk n1 lost": func(reached string) bool { return reached == "" },
			"disk n1 torn": func(reached string) bool { return len(reached) < 8 && strings.HasPrefix("abcdefgh", reached) },
			"disk n1 flip": func(reached string) bool {
				wrong := 0
				for i := range len(reached) {
					for b := reached[i] ^ "abcdefgh"[i]; b != 0; b &= b - 1 {
						wrong++
					}
				}
				return len(reached) == 8 && wrong == 1
			},
		} {
			s.Put(must(t, text)...)
			written := []byte("abcdefgh")
			if reached := string(s.Disk(Write).Reaches(written)); !ok(reached) || string(written) != "abcdefgh" {
				t.Errorf("%s: %q reached the disk, of %s", text, reached, written)
			}
		}
	})
	if n := testing.AllocsPerRun(100, func() { NewSet("").Disk(Write); (*Set)(nil).Disk(Write) }); n > 3 {
		t.Errorf("%v allocations without faults", n)
	}
}

func TestClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSet("n1")
		at := func(want time.Duration) {
			t.Helper()
			if got := time.Until(clock.Now()); got != want {
				t.Errorf("the clock is ahead by %v, want %v", got, want)
			}
		}
		s.Put(must(t, "clock n1 jump -1h")...)
		at(-time.Hour)
		s.Put(must(t, "clock n1 jump -1h", "clock n1 rate 1.5")...)
		time.Sleep(2 * time.Second)
		at(-time.Hour + time.Second)
		s.Put(must(t, "clock n1 jump +1h")...) // what it gained stays
		time.Sleep(time.Second)
		at(time.Hour + time.Second)
		s.Put()
		at(0)
	})
}

// The handler responds with the faults in force after a change, and changes nothing for callers without the
// secret.
func TestHandler(t *testing.T) {
	s := NewSet("n1")
	server := httptest.NewServer(http.StripPrefix("", s.Handler("secret")))
	defer server.Close()
	c := Client{Address: strings.TrimPrefix(server.URL, "http://"), Secret: "secret"}
	want := must(t, "link n1 n2 cut", "disk n1 slow 1s")
	got, err := c.Put(t.Context(), want, map[string][]string{"n2": {"127.0.0.1:1"}})
	if err != nil || texts(got.Faults) != texts(want) || s.member("127.0.0.1:1") != "n2" {
		t.Errorf("put: %s, %v", texts(got.Faults), err)
	}
	for _, secret := range []string{"", "wrong"} {
		if _, err := (Client{Address: c.Address, Secret: secret}).Put(t.Context(), nil, nil); err == nil || !strings.Contains(err.Error(), "401") {
			t.Errorf("secret %q: %v", secret, err)
		}
	}
	if got, err := c.List(t.Context()); err != nil || texts(got) != texts(want) {
		t.Errorf("list: %s, %v", texts(got), err)
	}
	if got, err := c.Put(t.Context(), nil, nil); err != nil || len(got.Faults) != 0 {
		t.Errorf("clear: %s, %v", texts(got.Faults), err)
	}
	for body, want := range map[string]string{`{"faults":[{"id":"1","fault":"disk"}]}`: "the target is missing", `{"fault":[]}`: "unknown field", "": "EOF"} {
		r := httptest.NewRequest(http.MethodPut, "/faults", strings.NewReader(body))
		r.Header.Set("Authorization", "Bearer secret")
		w := httptest.NewRecorder()
		s.Handler("secret").ServeHTTP(w, r)
		if w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), want) {
			t.Errorf("response to %s = %d %s, want 400 with %q", body, w.Code, w.Body, want)
		}
	}
}
