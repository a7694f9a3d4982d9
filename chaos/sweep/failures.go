package sweep

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/fault"
)

// Kinds lists the kinds of failure, in the order in which a sweep tries them.
var Kinds = []fault.Kind{fault.Zone, fault.Region, fault.Endpoint, fault.Target, fault.Function, fault.Peering, fault.Attachment}

// failure is the loss of a zone, a region or a resource.
type failure struct {
	kind fault.Kind
	// id identifies the resource on this cluster, and name on every cluster to which the application is deployed.
	id, name string
}

func (f failure) faultOn(target string) fault.Fault {
	return fault.Fault{Kind: f.kind, On: fault.Targets{target}, Effect: fault.Down, Percent: 100}
}

// acceptName returns the name under which the user accepts the failure.
func (f failure) acceptName() string {
	return string(f.kind) + ":" + strings.ReplaceAll(f.name, ",", " ")
}

func compareFailures(a, b failure) int {
	return cmp.Or(cmp.Compare(slices.Index(Kinds, a.kind), slices.Index(Kinds, b.kind)), cmp.Compare(a.name, b.name))
}

// failuresOf returns the single failures that can affect an application, including those of its client's zone and region.
func failuresOf(dependencies []application.Dependency, clientZone, clientRegion string) []failure {
	var all []failure
	add := func(kind fault.Kind, id, name string) {
		if kind != "" && id != "" {
			all = append(all, failure{kind, id, name})
		}
	}
	add(fault.Zone, clientZone, clientZone)
	add(fault.Region, clientRegion, clientRegion)
	for _, d := range dependencies {
		for _, zone := range d.Zones {
			add(fault.Zone, zone, zone)
		}
		add(fault.Region, d.Region, d.Region)
		add(d.Fault, d.ID, d.Name)
	}
	slices.SortFunc(all, compareFailures)
	return slices.Compact(all)
}

// onlyInZone describes a resource that exists only in the caller's zone, or returns an empty string. If a sweep cannot
// try that zone, it must not pass over such a likely weakness. A NAT device is meant to be in its clients' zone.
func onlyInZone(dependencies []application.Dependency, zone string) string {
	for _, d := range dependencies {
		if clause := d.OnlyInZone(zone); clause != "" && !d.IsNAT() {
			return clause
		}
	}
	return ""
}

const experimentFormat = `title: %q
method:
  - type: action
    name: %[2]q
    pauses: {before: 0.5}
    provider: {type: postern, fault: %[2]q}
  - type: probe
    name: the client recovers within %v
    tolerance: [0, %d]
    provider: {type: postern, recovery: client}
`

// experimentFor returns the text of the experiment that tries one failure.
func experimentFor(f fault.Fault, client experiment.Client, bound time.Duration) ([]byte, error) {
	type extension struct {
		Name   string
		Client experiment.Client
	}
	var text bytes.Buffer
	title := fmt.Sprintf("The application survives the loss of the %s %s", f.Kind, f.On[0])
	fmt.Fprintf(&text, experimentFormat, title, f.String(), bound, bound.Milliseconds())
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := encoder.Encode(map[string][]extension{"extensions": {{"postern", client}}})
	return text.Bytes(), err
}
