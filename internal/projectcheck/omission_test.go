package projectcheck

import (
	"strings"
	"testing"
)

func TestOmissions(t *testing.T) {
	stage := exampleReport().Stages[0].Name
	closed := Finding{Severity: Fault, Kind: kindNobodyCanCall, Subject: stage}
	withoutStage := Finding{Severity: Fault, Kind: kindNobodyCanCall, Subject: "billing"}
	for _, c := range []struct {
		name       string
		findings   []Finding
		effect     Effect
		accept     []string
		code       int
		isComplete bool
		isHedged   bool
	}{
		{name: "a table", code: 2, isComplete: true},
		{name: "an accepted table", accept: []string{"not-deployed:it"}, isComplete: true},
		{name: "another subject is accepted", accept: []string{"not-deployed:other"}, code: 2, isComplete: true},
		{name: "a defect beside a table", findings: []Finding{closed}, code: 1, isComplete: true},
		{name: "a defect after a failed script", findings: []Finding{closed}, effect: MayMatter, code: 1, isHedged: true},
		{name: "no stage after a failed script", findings: []Finding{withoutStage}, effect: MayMatter, code: 2, isHedged: true},
		{name: "a defect in half a network", findings: []Finding{closed}, effect: Interrupts, code: 2, isHedged: true},
		{
			name: "accepting half a network does not accept its defect", findings: []Finding{closed}, effect: Interrupts,
			accept: []string{KindNotDeployed}, code: 2, isComplete: true, isHedged: true,
		},
	} {
		r := exampleReport()
		r.Findings = c.findings
		r.AddOmissions([]Omission{{Subject: "it", Effect: c.effect}})
		r.Accept(c.accept)
		isHedged := false
		for _, f := range r.Findings {
			isHedged = isHedged || strings.Contains(f.Cause, "incomplete")
		}
		if code := r.Result().Status().ExitCode(); code != c.code || r.IsComplete() != c.isComplete || isHedged != c.isHedged {
			t.Errorf("%s: got the exit code %d, complete %t and hedged %t, want %d, %t and %t",
				c.name, code, r.IsComplete(), isHedged, c.code, c.isComplete, c.isHedged)
		}
	}
}

func TestBystanderIsOnlyDoubtedOnTheWay(t *testing.T) {
	r := exampleReport()
	r.Findings = nil
	table := Omission{Subject: "table", IsBystander: true, Effect: Interrupts}
	r.AddOmissions([]Omission{table})
	if code := r.Result().Status().ExitCode(); code != 0 || !r.IsComplete() || len(r.Open(Note)) != 1 {
		t.Errorf("got the exit code %d and the findings %+v, want a pass with a note", code, r.Findings)
	}

	r.Findings = []Finding{
		{Severity: Doubt, Kind: "missing-service", Subject: "limit"},
		{Severity: Doubt, Kind: KindNotDeployed, Subject: "front"},
		{Severity: Doubt, Kind: "unused-parameter", Subject: "bug"},
	}
	r.AddOmissions([]Omission{table, {Subject: "front", IsBystander: true}})
	var order []string
	for _, f := range r.Findings {
		order = append(order, string(f.Severity)+" "+f.Subject)
	}
	if got, want := strings.Join(order, ", "), "doubt bug, doubt front, doubt limit, note table"; got != want || r.IsComplete() {
		t.Errorf("got %s, want %s in an incomplete report", got, want)
	}
}
