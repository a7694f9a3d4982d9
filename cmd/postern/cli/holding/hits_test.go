package holding

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/supervision"
)

func TestReportOfHits(t *testing.T) {
	status, _ := fault.Parse("api all status 503")
	zone, _ := fault.Parse("zone us-west-2a down")
	for _, c := range []struct {
		ended      supervision.Held
		text, json string
	}{
		{supervision.Held{ID: "1", Fault: status, Hits: 2}, "503: 2 hits\n", `"hits":2`},
		{supervision.Held{ID: "1", Fault: status}, "503: no hits: ", `"hits":0`},
		{supervision.Held{ID: "1", Fault: status, EndedBy: "replaced"}, "it was replaced meanwhile; 0 hits\n", `"ended_by":"replaced"`},
		{supervision.Held{ID: "1", Fault: status, Hits: 2, HitsIncomplete: true}, "at least 2 hits", `"incomplete":true`},
		{supervision.Held{ID: "1", Fault: zone}, "no connection has depended on it", `"hits":0`},
		{supervision.Held{Fault: status}, "unknown, because", `"hits":null`},
		{supervision.Held{Fault: status, EndedBy: "replaced"}, "its hits are unknown\n", `"hits":null`},
	} {
		for output, want := range map[string]string{"text": c.text, "json": c.json} {
			var got strings.Builder
			reportHits(&cli.Globals{Output: output, Stderr: &got}, c.ended)
			if !strings.Contains(got.String(), want) {
				t.Errorf("%+v: got %q, want %q", c.ended, got.String(), want)
			}
		}
	}
}

func TestWhenHitsFailTheCommand(t *testing.T) {
	status, _ := fault.Parse("api all status 503")
	zone, _ := fault.Parse("zone us-west-2a down")
	quotas, _ := fault.Parse("calls apigateway quotas")
	once, _ := fault.Parse("api all status 503 first 2")
	const none, one, two = 0, 1, 2
	for name, c := range map[string]struct {
		ended   supervision.Held
		minHits int64
		fails   bool
	}{
		"no hits":                    {supervision.Held{ID: "1", Fault: status}, one, true},
		"one hit":                    {supervision.Held{ID: "1", Fault: status, Hits: 1}, one, false},
		"no hits are accepted":       {supervision.Held{ID: "1", Fault: status}, none, false},
		"no call under quotas":       {supervision.Held{ID: "1", Fault: quotas}, one, true},
		"an unused zone":             {supervision.Held{ID: "1", Fault: zone}, one, true},
		"an end after first N":       {supervision.Held{ID: "1", Fault: once, Hits: 2, EndedBy: supervision.Removed}, one, false},
		"an end before first N":      {supervision.Held{ID: "1", Fault: once, Hits: 1, EndedBy: supervision.Removed}, one, true},
		"enough hits":                {supervision.Held{ID: "1", Fault: status, Hits: 2}, two, false},
		"enough, and maybe more":     {supervision.Held{ID: "1", Fault: status, Hits: 2, HitsIncomplete: true}, two, false},
		"too few hits":               {supervision.Held{ID: "1", Fault: status, Hits: 1}, two, true},
		"unknown hits":               {supervision.Held{Fault: status}, one, true},
		"an early end without a hit": {supervision.Held{ID: "1", Fault: status, EndedBy: supervision.Removed}, none, true},
		"an early end after a hit":   {supervision.Held{ID: "1", Fault: status, Hits: 1, EndedBy: supervision.Removed}, one, true},
		"an early end of a zone":     {supervision.Held{ID: "1", Fault: zone, EndedBy: supervision.Removed}, one, true},
	} {
		if err := checkHits(c.ended, c.minHits); (err != nil) != c.fails {
			t.Errorf("%s: got %v, want an error = %t", name, err, c.fails)
		}
	}
}

// renewer is a supervisor that answers each renewal in the same way.
type renewer struct {
	endedBy string
	err     error
}

func (r renewer) Call(_ context.Context, method, _ string, _, out any) error {
	if method == http.MethodDelete {
		return json.Unmarshal([]byte(`{"cleared": [{"id": "1", "hits": 2}]}`), out)
	}
	out.(*supervision.Held).EndedBy = r.endedBy
	return r.err
}

func TestInterruptedHolderClearsItsFault(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	h := holder{client: &processes.Client{Client: supervision.Client{Caller: renewer{}}}}
	if last, err := h.during(ctx, func(context.Context) error { return nil }); err != nil || last.Hits != 2 {
		t.Errorf("got %+v and %v", last, err)
	}
}

func TestHolderNoticesTheEndOfItsFault(t *testing.T) {
	for name, c := range map[string]struct {
		supervisor renewer
		lasts      time.Duration
		isLost     bool
	}{
		"renewed":    {renewer{}, time.Minute, false},
		"replaced":   {renewer{endedBy: "replaced"}, fault.Renew, false},
		"refused":    {renewer{err: &processes.ControlError{}}, fault.Renew, true},
		"unanswered": {renewer{err: errors.New("no answer")}, fault.Lease + fault.Renew, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := holder{client: &processes.Client{Client: supervision.Client{Caller: c.supervisor}}}
			began := time.Now()
			last, err := h.during(t.Context(), func(ctx context.Context) error {
				sched.Sleep(ctx, time.Minute)
				return nil
			})
			if took := time.Since(began); took != c.lasts || (err != nil) != c.isLost || (last.Hits == 2) == c.isLost {
				t.Errorf("%s: got %+v and %v after %v", name, last, err, took)
			}
		})
	}
}
