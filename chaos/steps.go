package chaos

import (
	"fmt"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

// faultStep is one step of a generated experiment. It has either a fault or an operation.
type faultStep struct {
	fault    string
	duration time.Duration
	// operation is the value of the provider's key "cluster", such as "transfer follower".
	operation string
	// delay is the delay since the previous step that is not in the background.
	delay time.Duration
	// background lets the later steps start while the operation runs, so that they can interrupt it.
	background bool
}

// formatExperiment returns the text of an experiment file that runs the given steps.
func formatExperiment(title, description string, steps []faultStep) []byte {
	// One edge has a staleness bound and the other has none, so that faults can exercise both guarantees 7 and 8.
	return formatExperimentOn(fmt.Sprintf("{max_staleness: {edge2: %v}}", experiment.TestedBound), title, description, steps)
}

// formatExperimentOn is formatExperiment for the cluster that a YAML value describes.
func formatExperimentOn(cluster, title, description string, steps []faultStep) []byte {
	var b strings.Builder
	fmt.Fprintf(&b, "title: %q\ndescription: %q\n", title, description)
	fmt.Fprintf(&b, "extensions: [{name: postern, cluster: %s}]\nmethod:\n", cluster)
	var now, end time.Duration
	for i, s := range steps {
		begins := now + s.delay
		end = max(end, begins+s.duration)
		if !s.background {
			now = begins
		}
		pauses := fmt.Sprintf("before: %g", seconds(s.delay))
		// Pause after the last step, so that the experiment keeps running until all faults have ended.
		if i == len(steps)-1 {
			pauses += fmt.Sprintf(", after: %g", seconds(end-begins))
		}
		fmt.Fprintf(&b, "- type: action\n  name: %q\n  pauses: {%s}\n", s.fault+s.operation, pauses)
		if s.background {
			b.WriteString("  background: true\n")
		}
		if s.operation != "" {
			fmt.Fprintf(&b, "  provider: {type: postern, cluster: %q}\n", s.operation)
		} else {
			fmt.Fprintf(&b, "  provider: {type: postern, fault: %q, for: %v}\n", s.fault, s.duration)
		}
	}
	return []byte(b.String())
}

// seconds converts a pause for an experiment file. Unlike Duration.Seconds, it yields no long tail of decimals.
func seconds(d time.Duration) float64 { return float64(d.Milliseconds()) / 1000 }
