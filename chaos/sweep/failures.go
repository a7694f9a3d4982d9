package sweep

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Kinds lists the kinds of failure, in the order in which a sweep tries them.
var Kinds = []fault.Kind{fault.Zone, fault.Region, fault.Endpoint, fault.Target, fault.Function, fault.Peering, fault.Attachment}

var faultKinds = map[adminv1.DependencyKind]fault.Kind{
	adminv1.DependencyKind_DEPENDENCY_KIND_ENDPOINT:   fault.Endpoint,
	adminv1.DependencyKind_DEPENDENCY_KIND_TARGET:     fault.Target,
	adminv1.DependencyKind_DEPENDENCY_KIND_FUNCTION:   fault.Function,
	adminv1.DependencyKind_DEPENDENCY_KIND_PEERING:    fault.Peering,
	adminv1.DependencyKind_DEPENDENCY_KIND_ATTACHMENT: fault.Attachment,
}

// failuresOf returns the single failures that can affect a request, including those that remove its client.
func failuresOf(s *adminv1.Survey) []fault.Fault {
	var all []fault.Fault
	add := func(kind fault.Kind, target string) {
		if target != "" {
			all = append(all, fault.Fault{Kind: kind, On: fault.Targets{target}, Effect: fault.Down, Percent: 100})
		}
	}
	add(fault.Zone, s.GetClientZone())
	add(fault.Region, s.GetClientRegion())
	for _, d := range s.GetDependencies() {
		for _, zone := range d.GetZones() {
			add(fault.Zone, zone)
		}
		add(fault.Region, d.GetRegion())
		add(faultKinds[d.GetKind()], d.GetFaultTarget())
	}
	slices.SortFunc(all, func(a, b fault.Fault) int {
		return cmp.Or(cmp.Compare(slices.Index(Kinds, a.Kind), slices.Index(Kinds, b.Kind)), cmp.Compare(a.On[0], b.On[0]))
	})
	return slices.CompactFunc(all, func(a, b fault.Fault) bool { return a.OutageID() == b.OutageID() })
}

// onlyBesideCaller describes a resource that exists only in the caller's zone, or returns an empty string. A sweep cannot
// try that zone, and must not pass over such a likely weakness. A NAT device is meant to be in its clients' zone.
func onlyBesideCaller(s *adminv1.Survey) string {
	for _, d := range s.GetDependencies() {
		if clause := application.OnlyInZone(d, s.GetClientZone()); clause != "" && d.GetKind() != adminv1.DependencyKind_DEPENDENCY_KIND_NAT {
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
