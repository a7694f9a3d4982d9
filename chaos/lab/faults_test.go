package lab

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
)

// endingSupervisor accepts every fault, and reports the same end for each of them.
type endingSupervisor struct {
	end    supervision.Held
	listed []supervision.Held
}

func (s endingSupervisor) Call(_ context.Context, method, _ string, in, out any) error {
	switch method {
	case http.MethodPost:
		out.(*supervision.Added).Fault.ID = in.(supervision.Wanted).Fault.String()
	case http.MethodGet:
		out.(*struct{ Faults []supervision.Held }).Faults = s.listed
	case http.MethodDelete:
		out.(*supervision.Cleared).Cleared = []supervision.Held{s.end}
	}
	return nil
}

// newLab returns a Lab of an endingSupervisor. The Lab sends the hits of each fault to the channel.
func newLab(end supervision.Held, listed ...supervision.Held) (*Lab, <-chan string) {
	hits := make(chan string, 10)
	recorder := history.New(nil, time.Now, func(line history.Line) {
		if line.Kind == history.Hits {
			hits <- line.Value
		}
	})
	client := &processes.Client{Client: supervision.Client{Caller: endingSupervisor{end, listed}}}
	return &Lab{
		client:       client,
		recorder:     recorder,
		activeFaults: map[string]*activeFault{},
		corrupted:    map[string]bool{},
		everStopped:  map[string]bool{},
	}, hits
}

func inject(t *testing.T, l *Lab, text string, lasts time.Duration) *activeFault {
	t.Helper()
	f, err := fault.Parse(text)
	if err == nil {
		_, err = l.InjectFault(t.Context(), f, lasts)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.activeFaults[text].stop)
	return l.activeFaults[text]
}

func TestHealthChecksAreNoEvidenceAboutAProgram(t *testing.T) {
	for hasProgram, want := range map[bool]string{true: "1", false: "3"} {
		l, hits := newLab(supervision.Held{Hits: 1, Checks: 2})
		l.HasProgram = hasProgram
		inject(t, l, "api all status 503", time.Nanosecond)
		if got := <-hits; got != want {
			t.Errorf("with a program = %t, got %s hits, want %s", hasProgram, got, want)
		}
	}
}

func TestOnlyTheCleanUpMayEndAFault(t *testing.T) {
	const status, backend = "api all status 503", "backend 127.0.0.1:9 refuse"
	for _, c := range []struct {
		injected, listed, endedBy string
		fails                     bool
	}{
		{status, backend, "", false},
		{status, backend, supervision.Removed, true},
		{status, status, supervision.Removed, false},
		{backend, backend, supervision.Removed, false},
		{status, status, supervision.ReplacedBy("api all down"), true},
	} {
		listed, _ := fault.Parse(c.listed)
		l, _ := newLab(supervision.Held{EndedBy: c.endedBy}, supervision.Held{Fault: listed})
		active := inject(t, l, c.injected, 0)
		l.BeginCleanUp(t.Context())
		active.stop()
		<-active.done
		if (active.err != nil) != c.fails {
			t.Errorf("%+v: got %v", c, active.err)
		}
	}
}

func TestRunReplacesItsOwnFault(t *testing.T) {
	l, _ := newLab(supervision.Held{EndedBy: supervision.ReplacedBy("api a slow 1s")})
	other := inject(t, l, "api b status 503", 0)
	first := inject(t, l, "api a status 503", time.Hour)
	inject(t, l, "api a slow 1s", 0)
	second := l.activeFaults["api a slow 1s"]
	inject(t, l, "api a slow 2s", 0)
	<-first.done
	<-second.done
	if first.err != nil || first.injection.Replacement() == nil || other.injection.Replacement() != nil {
		t.Errorf("got %v, and the replacements %v and %v", first.err, first.injection.Replacement(), other.injection.Replacement())
	}
}

// The supervisor can get the next step of a ramp before the end of the previous step.
func TestFaultThatEndsOnTimeIsNotReplaced(t *testing.T) {
	l, _ := newLab(supervision.Held{EndedBy: supervision.ReplacedBy("function a slow 2s")})
	hasBegun := make(chan struct{})
	l.FollowOutage = func(context.Context, fault.Fault) func() bool {
		return func() bool {
			<-hasBegun
			return false
		}
	}
	first := inject(t, l, "function a down", time.Nanosecond)
	inject(t, l, "function a slow 2s", 0)
	close(hasBegun)
	<-first.done
	if first.err != nil || first.injection.Replacement() != nil {
		t.Errorf("got %v, and the replacement %v", first.err, first.injection.Replacement())
	}
}

func TestNextFaultWaitsForTheEndOfADueFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := newLab(supervision.Held{})
		l.FollowOutage = func(context.Context, fault.Fault) func() bool {
			return func() bool {
				time.Sleep(maxHandoverWait / 2)
				return false
			}
		}
		lasting := inject(t, l, "api b down", time.Hour)
		first := inject(t, l, "function a down", time.Second)
		time.Sleep(time.Second)
		second := inject(t, l, "api a status 503 first 2", 0)
		if waited := second.began.Sub(first.began) - time.Second; waited != maxHandoverWait/2 || lasting.isDue() {
			t.Errorf("the next fault waited for %v", waited)
		}
	})
}
