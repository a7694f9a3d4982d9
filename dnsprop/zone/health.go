package zone

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/dnsprop/propagation"
)

// Transition is a change of the health of a network interface, an alias target or a health check.
type Transition struct {
	// Recorded is the DNS time at which the transition was scheduled.
	Recorded int64
	Healthy  bool
	// Detected is the instant at which the change is noticed, and Shown holds the instants at which each name server
	// learns of it.
	Detected int64
	Shown    [propagation.Authorities]int64
}

// Timeline holds the recent transitions of one subject, oldest first. The subject is healthy before the first.
type Timeline []Transition

// HealthyAt reports whether a name server takes the subject to be healthy at an instant.
func (t Timeline) HealthyAt(authority int, at int64) bool {
	for _, transition := range slices.Backward(t) {
		if transition.Shown[authority] <= at {
			return transition.Healthy
		}
	}
	return true
}

// CheckStatus is the status of a Route 53 health check.
type CheckStatus struct {
	Timeline Timeline
	// Settled reports whether the check has seen the current outages, so that Timeline gets no further transition until
	// something else fails or recovers.
	Settled bool
}

// Health holds the timelines of the VPC endpoints and load balancers that are or recently were unhealthy. The keys are
// an endpoint's ID or a load balancer's DNS name, and then the address of an interface. Health is immutable.
type Health map[string]map[netip.Addr]Timeline

// HealthyAddresses removes the addresses of unhealthy interfaces from the addresses of a name or of an endpoint's ID. If
// none is healthy, all remain. The argument is not modified.
func (h Health) HealthyAddresses(name string, addresses []netip.Addr, authority int, at int64) []netip.Addr {
	if len(h) == 0 || len(addresses) < 2 {
		return addresses
	}
	timelines := h[healthKey(name)]
	if timelines == nil {
		return addresses
	}
	isUnhealthy := func(address netip.Addr) bool { return !timelines[address].HealthyAt(authority, at) }
	if healthy := slices.DeleteFunc(slices.Clone(addresses), isUnhealthy); len(healthy) > 0 {
		return healthy
	}
	return addresses
}

// healthKey returns the key that a name has in Health. The names of an endpoint have its ID in their first label, as in
// vpce-1-abc and a1b2c3d4e5-vpce-1.
func healthKey(name string) string {
	const prefix = "vpce-"
	label, domain, _ := strings.Cut(name, ".")
	_, rest, found := strings.Cut(label, prefix)
	if !found || domain != "" && !strings.HasPrefix(domain, "execute-api.") {
		return strings.TrimPrefix(name, "dualstack.")
	}
	digits, _, _ := strings.Cut(rest, "-")
	return prefix + digits
}
