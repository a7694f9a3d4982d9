package measure

import (
	"slices"
	"strings"
	"testing"
)

func TestFailuresAreGroupedByKind(t *testing.T) {
	var all Failures
	for _, message := range []string{
		"INFO saved 7", "curl: (7) port 443 after 305 ms", "503 12ms", "curl: (7) port 443 after 2 ms", "429 3.1ms", "503 1.2s", "503 4ms",
	} {
		all.Add(Failure{Count: 1, Example: message})
	}
	want := []string{"3 × 503 12ms", "2 × curl: (7) port 443 after 305 ms", "1 × INFO saved 7", "1 × 429 3.1ms"}
	if got := all.Lines(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEveryFailureIsCounted(t *testing.T) {
	var all Failures
	for i := range 3 * maxKinds {
		all.Add(Failure{Count: 1, Example: strings.Repeat("x", i)})
	}
	lines := all.Lines()
	if len(all) != maxKinds+1 || lines[len(lines)-1] != "296 × other errors" {
		t.Errorf("got %d kinds and the lines %q", len(all), lines)
	}
}
