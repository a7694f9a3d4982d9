package chaos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// calmTime is the time before, between and after the faults of ExperimentOfFaults.
const calmTime = 3 * time.Second

// ExperimentOfFaults returns the text of an experiment that injects faults one after another, and clears all of them when the
// last fault has lasted for the given time. The variables become the defaults of the file.
func ExperimentOfFaults(faults []string, lasts time.Duration, variables map[string]any) []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "title: %q\n", strings.Join(faults, ", then "))
	b.WriteString("extensions: [{name: postern, question: true}]\n")
	if len(variables) > 0 {
		b.WriteString("configuration:\n")
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		fmt.Fprintf(&b, "  %s: %q\n", name, fmt.Sprint(variables[name]))
	}
	b.WriteString("method:\n")
	for i, text := range faults {
		later := len(faults) - 1 - i
		pauses := fmt.Sprintf("before: %g", seconds(calmTime))
		if later == 0 {
			pauses += fmt.Sprintf(", after: %g", seconds(lasts+calmTime))
		}
		fmt.Fprintf(&b, "- type: action\n  name: %q\n  pauses: {%s}\n", text, pauses)
		fmt.Fprintf(&b, "  provider: {type: postern, fault: %q, for: %v}\n", text, lasts+time.Duration(later)*calmTime)
	}
	return []byte(b.String())
}
