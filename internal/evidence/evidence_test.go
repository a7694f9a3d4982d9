package evidence

import (
	"encoding/json"
	"reflect"
	"testing"
)

func TestOnlyObservationsPass(t *testing.T) {
	observe := func(r *Requirement) { r.Observe("seen") }
	miss := func(r *Requirement) { r.Miss("not seen") }
	fail := func(r *Requirement) { r.Fail("violated") }
	type calls []func(*Requirement)
	tests := []struct {
		name         string
		requirements []calls
		want         int
	}{
		{"no requirement", nil, 2},
		{"a forgotten requirement", []calls{{observe}, {}}, 2},
		{"all observed", []calls{{observe}, {observe}}, 0},
		{"a failure outweighs missing evidence", []calls{{miss}, {fail}, {observe}}, 1},
		{"an observation after a failure", []calls{{fail, observe}}, 1},
		{"an observation after missing evidence", []calls{{miss, observe}}, 2},
		{"missing evidence after an observation", []calls{{observe, miss}}, 2},
		{"missing evidence after a failure", []calls{{fail, miss}}, 1},
		{"a failure after an observation", []calls{{observe, fail}}, 1},
	}
	for _, test := range tests {
		var result Result
		result.Exclude("Something is not covered.")
		for _, records := range test.requirements {
			requirement := result.Require("It holds")
			for _, record := range records {
				record(requirement)
			}
		}
		if got := result.Status().ExitCode(); got != test.want {
			t.Errorf("%s: exit code = %d, want %d", test.name, got, test.want)
		}
	}
}

func TestJSON(t *testing.T) {
	var result Result
	result.Require("Edge %d responds", 1).Fail("It sent %s.", "nothing")
	got, err := json.Marshal(result)
	if err != nil {
		t.Fatal(err)
	}
	want := `{"status":"failed","exit_code":1,` +
		`"requirements":[{"requirement":"Edge 1 responds","status":"failed","detail":"It sent nothing."}],"doubts":[],"scope":[],"not_covered":[]}`
	if string(got) != want {
		t.Errorf("JSON = %s, want %s", got, want)
	}
	var decoded Result
	if err := json.Unmarshal(got, &decoded); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(decoded.Requirements, result.Requirements) {
		t.Errorf("decoded requirement = %+v, want %+v", decoded.Requirements[0], result.Requirements[0])
	}
}

func TestDoubtMakesPassInconclusiveUntilAccepted(t *testing.T) {
	var result Result
	result.Require("It works").Observe("It worked.")
	result.AddDoubt("burst", "Only the burst allowed the rate.")
	result.AddDoubt("cache", "A cache served the responses.")
	result.Accept([]string{"cache", "other"})
	if got, want := result.Summary(), "Inconclusive. Remove the doubts, or accept them with --accept burst."; got != want {
		t.Errorf("Summary() = %q, want %q", got, want)
	}
	result.Accept([]string{"burst"})
	if got := result.Status(); got != Observed {
		t.Errorf("with all doubts accepted, Status() = %v", got)
	}
}
