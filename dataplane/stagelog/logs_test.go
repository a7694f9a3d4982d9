package stagelog

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func logged(id string, status uint32, path, text string) *edgev1.LoggedRequest {
	return &edgev1.LoggedRequest{Id: id, Status: status, Path: path, Lines: []*edgev1.LogLine{{Text: text}}}
}

func ids(p *edgev1.LogPage) string {
	var out []string
	for _, r := range p.GetRequests() {
		out = append(out, r.GetId())
	}
	return strings.Join(out, " ")
}

func TestLogsSelect(t *testing.T) {
	var l Logs
	l.Add("a", "prod", logged("1", 200, "/prod/pets", ""))
	l.Add("a", "prod", logged("2", 403, "/prod/pets/7", ""))
	l.Add("a", "prod", logged("3", 504, "/prod/orders", ""))
	l.Add("a", "test", logged("4", 200, "/test/pets", ""))
	for _, c := range []struct {
		name string
		q    *edgev1.LogQuery
		want string
	}{
		{"all", &edgev1.LogQuery{}, "1 2 3"},
		{"id", &edgev1.LogQuery{RequestId: "2"}, "2"},
		{"status", &edgev1.LogQuery{Status: "403"}, "2"},
		{"class", &edgev1.LogQuery{Status: "5xx"}, "3"},
		{"path", &edgev1.LogQuery{Path: "/pets"}, "1 2"},
		{"several", &edgev1.LogQuery{Path: "/pets", Status: "2XX"}, "1"},
		{"none", &edgev1.LogQuery{Status: "6xx"}, ""},
	} {
		c.q.ApiId, c.q.Stage = "a", "prod"
		if got := ids(l.Read("e", c.q)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// A reader that follows the log either misses nothing or learns how much it missed.
func TestLogsFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Logs
		q := &edgev1.LogQuery{ApiId: "a", Stage: "prod", Follow: true, After: map[string]uint64{}}
		read := func(want int, missed uint64) {
			t.Helper()
			p := l.Read("e", q)
			if len(p.GetRequests()) != want || p.GetMissed() != missed {
				t.Errorf("got %d requests and missed %d, want %d and %d", len(p.GetRequests()), p.GetMissed(), want, missed)
			}
			q.After["e"] = p.GetNext()
		}
		add := func(n int) {
			for i := range n {
				l.Add("a", "prod", logged(fmt.Sprint(i), 200, "/", ""))
			}
		}
		read(0, 0)
		add(Kept * 5)
		read(Kept*5, 0) // more are kept for a follower
		read(0, 0)
		time.Sleep(2 * followTime)
		add(Kept * 2)
		read(Kept, Kept)
		var again Logs // the edge has restarted
		time.Sleep(time.Second)
		again.Add("a", "prod", logged("x", 200, "/", ""))
		if p := again.Read("e", q); ids(p) != "x" || p.GetMissed() != 0 {
			t.Errorf("after a restart: %v", p)
		}
	})
}

func TestLogsAreBounded(t *testing.T) {
	var l Logs
	l.Add("quiet", "prod", logged("q", 200, "/", ""))
	text := strings.Repeat("x", 400<<10)
	for range 3 * Kept {
		l.Add("busy", "prod", logged("b", 200, "/", text))
	}
	if l.size > maxKept {
		t.Errorf("%d bytes are kept", l.size)
	}
	if got := ids(l.Read("e", &edgev1.LogQuery{ApiId: "quiet", Stage: "prod"})); got != "q" {
		t.Error("a busy stage took the place of a quiet one")
	}
	q := &edgev1.LogQuery{ApiId: "busy", Stage: "prod", After: map[string]uint64{}}
	n := 0
	for more := true; more; {
		p := l.Read("e", q)
		n, more, q.After["e"] = n+len(p.GetRequests()), p.GetMore(), p.GetNext()
	}
	if want := maxKept / len(text); n < want-2 || n > want {
		t.Errorf("%d requests in pages, want %d", n, want)
	}
}
