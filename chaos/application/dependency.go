package application

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Dependency is a resource that the application uses, or would use after a failure.
type Dependency struct {
	// Kind is a noun, such as "load balancer".
	Kind string `json:"kind"`
	// Name is the resource's label, or its ID if it has none.
	Name   string   `json:"name"`
	ID     string   `json:"id"`
	Region string   `json:"region,omitempty"`
	Zones  []string `json:"zones,omitempty"`
	// Standby is true if the healthy application sends the resource no requests.
	Standby bool `json:"standby"`
	// SeenIn describes the call that revealed the resource. It is empty if the resource is on the request's own path.
	SeenIn string `json:"seen_in,omitempty"`
	// Fault is the kind of fault that takes down only this resource, or "" if there is none.
	Fault fault.Kind `json:"-"`
}

// kindOfDependency describes one kind of dependency.
type kindOfDependency struct {
	noun string
	// predicate precedes "only in" and a zone. It is empty for a target, because the target's group counts.
	predicate string
	fault     fault.Kind
}

const (
	natNoun        = "NAT device"
	serverNoun     = "server"
	awsServiceNoun = "AWS service"
)

var kindsOfDependency = map[adminv1.DependencyKind]kindOfDependency{
	adminv1.DependencyKind_DEPENDENCY_KIND_ENDPOINT:          {"endpoint", "has an interface", fault.Endpoint},
	adminv1.DependencyKind_DEPENDENCY_KIND_LOAD_BALANCER:     {"load balancer", "serves", ""},
	adminv1.DependencyKind_DEPENDENCY_KIND_TARGET_GROUP:      {"target group", "has targets", ""},
	adminv1.DependencyKind_DEPENDENCY_KIND_TARGET:            {"target", "", fault.Target},
	adminv1.DependencyKind_DEPENDENCY_KIND_FUNCTION:          {"function", "has subnets", fault.Function},
	adminv1.DependencyKind_DEPENDENCY_KIND_PEERING:           {"peering connection", "", fault.Peering},
	adminv1.DependencyKind_DEPENDENCY_KIND_ATTACHMENT:        {"attachment", "has subnets", fault.Attachment},
	adminv1.DependencyKind_DEPENDENCY_KIND_NAT:               {natNoun, "runs", ""},
	adminv1.DependencyKind_DEPENDENCY_KIND_SERVER:            {serverNoun, "runs", ""},
	adminv1.DependencyKind_DEPENDENCY_KIND_API:               {"API", "", ""},
	adminv1.DependencyKind_DEPENDENCY_KIND_VPC_LINK:          {"VPC link", "has an interface", ""},
	adminv1.DependencyKind_DEPENDENCY_KIND_RESOLVER_ENDPOINT: {"Resolver endpoint", "carries the queries", ""},
}

// resourceKey identifies a resource in all surveys. A host has the same key as a target, a server and a client.
type resourceKey struct {
	kind         adminv1.DependencyKind
	name, region string
}

func keyOf(d *adminv1.Dependency) resourceKey {
	if d.GetAddress() != "" {
		return resourceKey{name: d.GetAddress(), region: d.GetRegion()}
	}
	return resourceKey{kind: d.GetKind(), name: cmp.Or(d.GetFaultTarget(), d.GetName()), region: d.GetRegion()}
}

// describe converts a dependency of a survey.
func (l labels) describe(d *adminv1.Dependency) Dependency {
	described := Dependency{
		Kind:    kindsOfDependency[d.GetKind()].noun,
		ID:      cmp.Or(d.GetFaultTarget(), d.GetInstanceId(), d.GetName()),
		Region:  d.GetRegion(),
		Zones:   slices.Sorted(slices.Values(d.GetZones())),
		Standby: d.GetStandby(),
	}
	region := d.GetRegion()
	if d.GetFaultTarget() != "" {
		described.Fault = kindsOfDependency[d.GetKind()].fault
		// A link has a region for each side.
		region = ""
	}
	described.Name = l.of(described.ID, region)
	return described
}

// OnlyInZone says that the resource exists only in a zone, or returns an empty string.
func (d Dependency) OnlyInZone(zone string) string {
	for _, kind := range kindsOfDependency {
		if kind.noun == d.Kind && kind.predicate != "" && slices.Equal(d.Zones, []string{zone}) {
			return fmt.Sprintf("the %s %s %s only in %s", d.Kind, d.Name, kind.predicate, zone)
		}
	}
	return ""
}

// isHitBy reports whether a fault names the resource, its region or one of its zones.
func (d Dependency) isHitBy(f fault.Fault) bool {
	switch target := f.On[0]; f.Kind {
	case fault.Zone:
		return slices.Contains(d.Zones, target)
	case fault.Region:
		return d.Region == target
	default:
		return d.Fault == f.Kind && (d.ID == target || d.Name == target)
	}
}

// IsNAT reports whether the resource is a NAT gateway or a NAT instance.
func (d Dependency) IsNAT() bool { return d.Kind == natNoun }

// dependencyList accumulates the dependencies of all surveys, in the order in which they were found.
type dependencyList []Dependency

// add adds a dependency, or completes the entry that the resource has. A resource that has served the healthy
// application once is no standby.
func (list *dependencyList) add(d Dependency) {
	i := slices.IndexFunc(*list, func(known Dependency) bool {
		return known.Kind == d.Kind && known.ID == d.ID && known.Region == d.Region
	})
	if i < 0 {
		*list = append(*list, d)
		return
	}
	known := &(*list)[i]
	known.Standby = known.Standby && d.Standby
	known.Zones = slices.Compact(slices.Sorted(slices.Values(slices.Concat(known.Zones, d.Zones))))
}
