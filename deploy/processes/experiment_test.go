package processes

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/supervision"
)

func TestExperiment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e experiments
		began := time.Now()
		report := func(x supervision.Experiment) string {
			t.Helper()
			answer, err := e.recordStatus(t.Context(), x)
			if err != nil {
				t.Fatal(err)
			}
			return answer.(supervision.Experiment).StoppedBy
		}
		shown := func() supervision.Experiment {
			x, _ := e.readStatus()
			return x.(supervision.Experiment)
		}
		if _, err := e.requestStop("me"); err == nil || e.runningTitle() != "" {
			t.Error("an experiment runs")
		}
		report(supervision.Experiment{Title: "a", Began: began, Running: true, Page: []byte("1")})
		report(supervision.Experiment{Title: "a", Began: began, Running: true})
		report(supervision.Experiment{Title: "b", Began: began.Add(1), Running: true, Page: []byte("2")})
		if x := shown(); x.Title != "a" || !x.Running || string(x.Page) != "1" {
			t.Errorf("shows %+v", x)
		}
		if _, err := e.requestStop("me"); err != nil {
			t.Error(err)
		}
		if by := report(supervision.Experiment{Title: "a", Began: began, Running: true}); by != "me" {
			t.Errorf("stopped by %q", by)
		}

		if answer, _ := e.recordStatus(t.Context(), supervision.Experiment{Title: "a", Began: began, Running: true}); !answer.(supervision.Experiment).Watched {
			t.Error("nobody watches")
		}

		// Watchers see the outcome before the run ends, and possibly the cluster with it.
		updatedAt := make(chan struct{})
		go func() {
			report(supervision.Experiment{Title: "a", Began: began, Page: []byte("outcome")})
			close(updatedAt)
		}()
		synctest.Wait()
		select {
		case <-updatedAt:
			t.Error("the outcome did not wait for its reader")
		default:
		}
		if x := shown(); x.Running || string(x.Page) != "outcome" {
			t.Errorf("shows %+v", x)
		}
		<-updatedAt

		// The next experiment starts afresh, and an experiment that has died does not count as running.
		if by := report(supervision.Experiment{Title: "b", Began: began.Add(1), Running: true}); by != "" ||
			e.runningTitle() != "b" || len(shown().Page) > 0 {
			t.Errorf("b runs with the order, or the page, of a")
		}
		time.Sleep(experimentSilenceTimeout)
		if e.runningTitle() != "" || !shown().Died {
			t.Error("an experiment that sends no updates still counts as running")
		}
	})
}
