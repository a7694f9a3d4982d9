package sweep

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/fault"
)

func TestFailuresBecomeExperiments(t *testing.T) {
	var failures []fault.Fault
	for _, f := range failuresOf([]application.Dependency{
		{Fault: fault.Peering, ID: "pcx-1", Name: "pcx-1"},
		{Fault: fault.Endpoint, ID: "vpce-1", Name: "front door", Region: "us-west-2", Zones: []string{"us-west-2b"}},
		{ID: "a1b2c3d4e5", Name: "shop", Region: "us-west-2"},
	}, "us-west-2a", "us-west-2") {
		failures = append(failures, f.faultOn(f.name))
	}
	const want = `[zone us-west-2a down zone us-west-2b down region us-west-2 down endpoint "front door" down peering pcx-1 down]`
	if got := fmt.Sprint(failures); got != want {
		t.Errorf("the failures are %s, want %s", got, want)
	}
	client := experiment.Client{
		From:    "yes",
		Headers: []string{"a: #b"},
		Command: []string{"sh", "-c", "echo \"${HOME}\" $x\n\texit", "", "007", "null", "~"},
	}.WithDefaults()
	for _, f := range failures {
		text, err := experimentFor(f, client, time.Minute)
		e, problems := experiment.Parse(text)
		if err != nil || len(problems) > 0 {
			t.Fatalf("the experiment has the errors %v %v, want none:\n%s", err, problems, text)
		}
		if diff := cmp.Diff(client, *e.Client); diff != "" {
			t.Errorf("the saved client differs (-want +got):\n%s", diff)
		}
	}
}

func TestExitCode(t *testing.T) {
	zone := func(v Verdict) Row { return Row{Kind: fault.Zone, Verdict: v} }
	inUse := Row{Kind: fault.Zone, Verdict: Survived, Recovery: &application.Recovery{}}
	idle := Row{Kind: fault.Zone, Verdict: Survived, Recovery: &application.Recovery{Idle: true}}
	for name, test := range map[string]struct {
		rows []Row
		only []fault.Kind
		want int
	}{
		"all survived":            {rows: []Row{zone(RemovesCaller), inUse}},
		"one is not survived":     {rows: []Row{zone(Inconclusive), zone(NotSurvived)}, want: 1},
		"one is inconclusive":     {rows: []Row{inUse, zone(Inconclusive)}, want: 2},
		"only the caller's zone":  {rows: []Row{zone(RemovesCaller)}, want: 2},
		"only a standby":          {rows: []Row{zone(RemovesCaller), idle}, want: 2},
		"an accepted failure":     {rows: []Row{zone(Accepted), idle, inUse}},
		"only accepted failures":  {rows: []Row{zone(Accepted)}, want: 2},
		"a kind that was missing": {rows: []Row{inUse}, only: []fault.Kind{fault.Zone, fault.Region}, want: 2},
	} {
		if got := evidenceOf(test.rows, test.only, time.Minute); got.Status().ExitCode() != test.want {
			t.Errorf("%s: the result is %q, want exit code %d", name, got.Summary(), test.want)
		}
	}
}

func TestFailurePrintsTheFlagThatAcceptsIt(t *testing.T) {
	rows := []Row{newRow(failure{fault.Endpoint, "vpce-1", "Joe's, front"}), newRow(failure{fault.Function, "arn", "orders"})}
	for i := range rows {
		rows[i].Verdict = NotSurvived
	}
	const want = `--accept 'endpoint:Joe'\''s  front,function:orders'`
	if got := evidenceOf(rows, nil, time.Minute).Summary(); !strings.HasSuffix(got, want) {
		t.Errorf("the summary is %q, want it to end with %q", got, want)
	}
}

func TestWeaknessInTheCallersZone(t *testing.T) {
	for kind, want := range map[string]string{"target group": "the target group x has targets only in a", "target": "", "NAT device": ""} {
		if got := onlyInZone([]application.Dependency{{Kind: kind, Name: "x", Zones: []string{"a"}}}, "a"); got != want {
			t.Errorf("%v: the weakness is %q, want %q", kind, got, want)
		}
	}
}
