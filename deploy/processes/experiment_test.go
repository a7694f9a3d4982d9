package processes

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestExperiment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e experiments
		began := time.Now()
		tell := func(x Experiment) string {
			t.Helper()
			answer, err := e.tell(t.Context(), x)
			if err != nil {
				t.Fatal(err)
			}
			return answer.(Experiment).StoppedBy
		}
		shown := func() Experiment {
			x, _ := e.show()
			return x.(Experiment)
		}
		if _, err := e.stop("me"); err == nil || e.running() != "" {
			t.Error("an experiment runs")
		}
		tell(Experiment{Title: "a", Began: began, Running: true, Page: []byte("1")})
		tell(Experiment{Title: "a", Began: began, Running: true})
		tell(Experiment{Title: "b", Began: began.Add(1), Running: true, Page: []byte("2")})
		if x := shown(); x.Title != "a" || !x.Running || string(x.Page) != "1" {
			t.Errorf("shows %+v", x)
		}
		if _, err := e.stop("me"); err != nil {
			t.Error(err)
		}
		if by := tell(Experiment{Title: "a", Began: began, Running: true}); by != "me" {
			t.Errorf("stopped by %q", by)
		}

		if answer, _ := e.tell(t.Context(), Experiment{Title: "a", Began: began, Running: true}); !answer.(Experiment).Watched {
			t.Error("nobody watches")
		}

		// Watchers see the outcome before the run ends, and possibly the cluster with it.
		updatedAt := make(chan struct{})
		go func() {
			tell(Experiment{Title: "a", Began: began, Page: []byte("outcome")})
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
		if by := tell(Experiment{Title: "b", Began: began.Add(1), Running: true}); by != "" || e.running() != "b" || len(shown().Page) > 0 {
			t.Errorf("b runs with the order, or the page, of a")
		}
		time.Sleep(silentFor)
		if e.running() != "" || !shown().Died {
			t.Error("an experiment without news runs")
		}
	})
}
