package console

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/display/condition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// With 200 edges, the cluster page shows one row and the edges that need attention, until the user asks for all.
func TestManyEdges(t *testing.T) {
	members := []process{{Process: condition.Process{Name: "n1", Role: "node", Ready: true}}}
	for i := 1; i <= 200; i++ {
		members = append(members, process{Process: condition.Process{Name: fmt.Sprint("edge", i), Role: "edge", Ready: i != 77}})
	}
	status, err := json.Marshal(supervised{Members: members})
	if err != nil {
		t.Fatal(err)
	}
	c := New(Config{Conn: withPlaces(edges(200, 42)...), Supervisor: supervisor(status), Done: t.Context(), Logger: slog.New(slog.DiscardHandler)})
	for path, want := range map[string]int{"/console/cluster": maxRowCards + 1, "/console/cluster?all": 200} {
		w := httptest.NewRecorder()
		c.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		page := w.Body.String()
		if got := strings.Count(page, `value="cluster pause edge`); got != want || !strings.Contains(page, `"cluster pause edge77"`) {
			t.Errorf("%s lists %d edges, want %d including edge77", path, got, want)
		}
	}
}

// A hop that could not be decided must not look as if it passes.
func TestWhyShowsUncheckedHopsAndCauses(t *testing.T) {
	page := whyPage{NoAnswer: noAnswer{
		Causes: []string{"private DNS is disabled"},
		Paths:  []*adminv1.ConnectionPath{{Reached: true, Hops: []*adminv1.Hop{{Subject: "HTTP_PROXY", Passes: true, Unchecked: true}}}},
	}}
	var html strings.Builder
	if err := templates()["why"].ExecuteTemplate(&html, "main", frame{Data: page}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"private DNS is disabled", ">not checked<", ">not fully checked<", "HTTP proxy"} {
		if !strings.Contains(html.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	if strings.Contains(html.String(), "tag good") {
		t.Errorf("the page reports a success: %s", &html)
	}
}
