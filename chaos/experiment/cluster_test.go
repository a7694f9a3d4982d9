package experiment

import (
	"reflect"
	"testing"
	"time"
)

func TestSavedTextKeepsTheClusterAndTheSteps(t *testing.T) {
	for _, text := range []string{
		everything,
		`{"title": "yes", "description": " a\n b", "extensions": null, "method": [], "tags": ["1", 1.5, true, null]}`,
		"title: t\nmethod:\nextensions: [{name: postern, cluster: {nodes: 1, max_staleness: 9s}}]",
	} {
		e, errs := Parse([]byte(text))
		if len(errs) > 0 {
			t.Fatal(errs)
		}
		for _, bounds := range []StalenessBounds{{AllEdges: 0}, {"edge3": time.Minute}} {
			want := e.ClusterWith(Cluster{Nodes: 5, Edges: 3, DNSProfile: "aws", DNSSpeed: 30, MaxStaleness: bounds})
			saved, err := e.TextOn(want, []byte(text))
			again, errs := Parse(saved)
			if err != nil || len(errs) > 0 {
				t.Fatalf("%v, %v in\n%s", err, errs, saved)
			}
			if got := again.ClusterWith(Cluster{}); !reflect.DeepEqual(got, want) || len(again.Programs) != len(e.Programs) {
				t.Errorf("the saved text has %v, want %v and the same programs:\n%s", got, want, saved)
			}
			for _, f := range e.Document.Fields {
				if f.Key != "extensions" && !equalJSON(f.Value.Any(), again.Document.Get(f.Key).Any()) {
					t.Errorf("the key %s has changed:\n%s", f.Key, saved)
				}
			}
		}
	}
}

func TestUnmet(t *testing.T) {
	actual := Cluster{Nodes: 3, Edges: 1, DNSProfile: "fast", DNSSpeed: 1, MaxStaleness: StalenessBounds{"edge1": time.Second}}
	for want, stated := range map[string]Cluster{
		"":                    {Nodes: 3, MaxStaleness: StalenessBounds{AllEdges: time.Second}},
		"5 nodes":             {Nodes: 5},
		"the DNS profile aws": {DNSProfile: "aws"},
		"no staleness bound":  {MaxStaleness: StalenessBounds{AllEdges: 0}},
	} {
		if got := stated.Unmet(actual); got != want {
			t.Errorf("Unmet = %q, want %q", got, want)
		}
	}
}
