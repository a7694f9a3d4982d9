package cluster

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
)

func TestHealNamesRemainingFaults(t *testing.T) {
	var out strings.Builder
	printRemainingFaults(&out, nil)
	if out.Len() > 0 {
		t.Errorf("without faults: got %q, want no output", out.String())
	}
	const text = "zone us-west-2a down"
	f, err := fault.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	printRemainingFaults(&out, []supervision.Held{{Fault: f}})
	if got := out.String(); !strings.Contains(got, text) || !strings.Contains(got, "postern fault clear") {
		t.Errorf("got %q, want the fault and the command that ends it", got)
	}
}
