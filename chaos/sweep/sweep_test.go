package sweep

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestFailuresBecomeExperiments(t *testing.T) {
	failures := failuresOf(&adminv1.Survey{ClientRegion: "us-west-2", ClientZone: "us-west-2a", Dependencies: []*adminv1.Dependency{
		{Kind: adminv1.DependencyKind_DEPENDENCY_KIND_PEERING, FaultTarget: "pcx-1"},
		{Kind: adminv1.DependencyKind_DEPENDENCY_KIND_ENDPOINT, FaultTarget: "vpce-1", Region: "us-west-2", Zones: []string{"us-west-2b"}},
		{Kind: adminv1.DependencyKind_DEPENDENCY_KIND_API, Region: "us-west-2"},
	}})
	const want = "[zone us-west-2a down zone us-west-2b down region us-west-2 down endpoint vpce-1 down peering pcx-1 down]"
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
	for name, test := range map[string]struct {
		rows []Row
		only []fault.Kind
		want int
	}{
		"all survived":            {rows: []Row{zone(RemovesCaller), zone(Survived)}},
		"one is not survived":     {rows: []Row{zone(Inconclusive), zone(NotSurvived)}, want: 1},
		"one is inconclusive":     {rows: []Row{zone(Survived), zone(Inconclusive)}, want: 2},
		"only the caller's zone":  {rows: []Row{zone(RemovesCaller)}, want: 2},
		"a kind that was missing": {rows: []Row{zone(Survived)}, only: []fault.Kind{fault.Zone, fault.Region}, want: 2},
	} {
		if got := evidenceOf(test.rows, test.only, time.Minute); got.Status().ExitCode() != test.want {
			t.Errorf("%s: the result is %q, want exit code %d", name, got.Summary(), test.want)
		}
	}
}

func TestWeaknessInTheCallersZone(t *testing.T) {
	for kind, want := range map[adminv1.DependencyKind]string{
		adminv1.DependencyKind_DEPENDENCY_KIND_TARGET_GROUP: "the target group x has targets only in a",
		adminv1.DependencyKind_DEPENDENCY_KIND_TARGET:       "",
		adminv1.DependencyKind_DEPENDENCY_KIND_NAT:          "",
	} {
		s := &adminv1.Survey{ClientZone: "a", Dependencies: []*adminv1.Dependency{{Kind: kind, Name: "x", Zones: []string{"a"}}}}
		if got := onlyBesideCaller(s); got != want {
			t.Errorf("%v: the weakness is %q, want %q", kind, got, want)
		}
	}
}
