package posterntest_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/posternhq/postern/posterntest"
)

func TestHitsRightAfterTheLeaderHasStopped(t *testing.T) {
	const fault = "api shop status 503 first 2"
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer backend.Close()
	c := posterntest.Options{Nodes: 3, Edges: 2}.Start(t)
	url := deploy(t, c, backend.URL)
	if err := c.AddFault(t.Context(), fault); err != nil {
		t.Fatal(err)
	}
	if err := getWithRetries(c.Client("internet"), url); err != nil {
		t.Fatal(err)
	}
	if err := c.StopLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	if hits, err := c.FaultHits(t.Context(), fault); hits != 2 || err != nil {
		t.Errorf("got %d hits and %v, want 2", hits, err)
	}
}
