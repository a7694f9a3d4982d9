package propagation

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the kinds of faults.
//
// FaultLost, FaultReorder and FaultLag are stored with a DNS change when it is committed, so they do not
// affect changes that are already propagating. FaultDown, FaultServfail and FaultSlow determine how a name server
// answers while they are active. FaultENILate delays the network interfaces that a VPC endpoint gets when
// it is created or modified, but not the endpoint's names.
const (
	FaultLost     = "dns-lost"
	FaultReorder  = "dns-reorder"
	FaultLag      = "dns-lag"
	FaultDown     = "dns-down"
	FaultServfail = "dns-servfail"
	FaultSlow     = "dns-slow"
	FaultENILate  = "eni-late"
)

var faultKinds = []string{FaultLost, FaultReorder, FaultLag, FaultDown, FaultServfail, FaultSlow, FaultENILate}

// CheckFault returns an error for an invalid fault: an unknown kind, an invalid
// target, or a lag that is missing or not allowed for the kind.
func CheckFault(f *statev1.DnsFault) error {
	switch {
	case !slices.Contains(faultKinds, f.GetKind()) && !AffectsQueries(f):
		return fmt.Errorf("fault %q: must be one of %s", f.GetKind(), strings.Join(faultKinds, ", "))
	case f.GetName() != "" && f.GetZone() != "":
		return fmt.Errorf("%s takes a name or a zone, not both", f.GetKind())
	case takesLag(f) && f.GetLag() == 0:
		return fmt.Errorf("%s requires a lag", f.GetKind())
	case !takesLag(f) && f.GetLag() != 0:
		return fmt.Errorf("%s takes no lag; %s, %s and %s do", f.GetKind(), FaultLag, FaultSlow, FaultENILate)
	case f.GetLag() < 0 || f.GetLag() > int64(maxDelay):
		return fmt.Errorf("lag %v: must be from 0 to %v", time.Duration(f.GetLag()), maxDelay)
	}
	for _, name := range []string{f.GetName(), f.GetZone()} {
		if name != "" && (len(name) > 254 || strings.ToLower(name) != name || !strings.HasSuffix(name, ".") ||
			strings.ContainsFunc(name, notPrintable)) {
			return fmt.Errorf("%q is not a lower-case name with a trailing dot", name)
		}
	}
	if f.GetKind() == FaultENILate {
		if f.GetPlace() != "" && !availabilityZone().MatchString(f.GetPlace()) {
			return fmt.Errorf("place %q of %s: must be an availability zone", f.GetPlace(), FaultENILate)
		}
		return nil
	}
	if f.GetPlace() != "" && authorityNumber(f.GetPlace()) < 0 {
		return fmt.Errorf("place %q: must be one of ns1 to ns%d", f.GetPlace(), Authorities)
	}
	return nil
}

func takesLag(f *statev1.DnsFault) bool {
	kind, _ := QueryEffect(f)
	return kind == FaultSlow || f.GetKind() == FaultLag || f.GetKind() == FaultENILate
}

// QueryEffect returns FaultDown, FaultServfail or FaultSlow, and the share of the queries that the fault affects. The
// share is 0 for all other faults. The lag of FaultSlow passes on the wall clock.
//
// A share below 1 is part of the stored kind, as in "dns-down-30%". An older release refuses or skips such a kind,
// whereas it would overlook a new field and fail every query.
func QueryEffect(f *statev1.DnsFault) (kind string, share float64) {
	for _, kind := range []string{FaultDown, FaultServfail, FaultSlow} {
		suffix, found := strings.CutPrefix(f.GetKind(), kind)
		if found && suffix == "" {
			return kind, 1
		}
		if found && strings.HasPrefix(suffix, "-") && strings.HasSuffix(suffix, "%") {
			percent, err := strconv.ParseFloat(suffix[1:len(suffix)-1], 64)
			if err == nil && percent > 0 && percent < 100 {
				return kind, percent / 100
			}
		}
	}
	return "", 0
}

// AffectsQueries reports whether a fault determines how name servers answer while it is active.
func AffectsQueries(f *statev1.DnsFault) bool {
	_, share := QueryEffect(f)
	return share > 0
}

// IsDegradation reports whether a fault delays queries, or fails only a share of them.
func IsDegradation(f *statev1.DnsFault) bool {
	kind, share := QueryEffect(f)
	return kind == FaultSlow || share > 0 && share < 1
}

// availabilityZone matches us-west-2a, and any other name of that form.
var availabilityZone = pattern.Lazy(`^[a-z0-9-]{1,40}$`)

func notPrintable(r rune) bool { return r <= ' ' || r > '~' }

// AffectsDNS reports whether a fault affects DNS. That is true for all faults except FaultENILate, which
// delays the network interfaces of VPC endpoints.
func AffectsDNS(f *statev1.DnsFault) bool { return f.GetKind() != FaultENILate }

// FaultID returns the ID of a fault, which consists of its kind and target, such as
// dns-lag:api.example.@ns3. A zone is written with a leading dot. At most one fault with a given ID exists
// at a time.
func FaultID(f *statev1.DnsFault) string {
	id := f.GetKind()
	switch {
	case f.GetName() != "":
		id += ":" + f.GetName()
	case f.GetZone() != "":
		id += ":." + f.GetZone()
	}
	if f.GetPlace() != "" {
		id += "@" + f.GetPlace()
	}
	return id
}

// authorityNumber returns the number of an authority, 0 for "ns1", or -1 for
// any other text.
func authorityNumber(place string) int {
	if len(place) != 3 || place[:2] != "ns" || place[2] < '1' || place[2] >= '1'+Authorities {
		return -1
	}
	return int(place[2] - '1')
}

// AuthorityName returns the name of an authority in faults and traces: ns1 to ns4.
func AuthorityName(authority int) string { return fmt.Sprintf("ns%d", authority+1) }

// IsFaultActive reports whether a fault is still active at a DNS clock time, given in Unix nanoseconds.
func IsFaultActive(f *statev1.DnsFault, at int64) bool {
	return f.GetEndsAt() == 0 || at < f.GetEndsAt()
}

// AppliesToName reports whether a fault applies to a canonical name.
func AppliesToName(f *statev1.DnsFault, name string) bool {
	switch {
	case f.GetName() != "":
		return name == f.GetName()
	case f.GetZone() != "":
		below, ok := strings.CutSuffix(name, f.GetZone())
		return ok && (below == "" || strings.HasSuffix(below, "."))
	}
	return true
}

// AppliesToAuthority reports whether a fault applies to an authority.
func AppliesToAuthority(f *statev1.DnsFault, authority int) bool {
	return f.GetPlace() == "" || authorityNumber(f.GetPlace()) == authority
}

// ApplyFaults stores in a new DNS change the effects of its profile and of the active faults, such as lag or
// loss. The change must not have been resent yet. A fault that matches any name in the change applies to
// the whole change, because a change arrives as a unit. ApplyFaults returns the faults that it applied.
func ApplyFaults(change *statev1.DnsChange, faults []*statev1.DnsFault) (applied []*statev1.DnsFault) {
	committed := change.GetAttempts()[0]
	var lag [Authorities]int64
	if p, err := ResolveProfile(change.GetProfile(), change.GetCustomProfile()); err == nil {
		if p.Reorder {
			change.ReorderedAt = 1<<Authorities - 1
		}
		lag[p.laggingAuthority(change.GetSeed())] = int64(p.Lag)
	}
	for _, f := range faults {
		if !IsFaultActive(f, committed) || !slices.ContainsFunc(change.GetRecords(), func(r *statev1.RecordChange) bool {
			return AppliesToName(f, r.GetName())
		}) {
			continue
		}
		if kind := f.GetKind(); kind == FaultLost || kind == FaultReorder || kind == FaultLag {
			applied = append(applied, f)
		}
		for a := range Authorities {
			if !AppliesToAuthority(f, a) {
				continue
			}
			switch f.GetKind() {
			case FaultLost:
				change.LostAt |= 1 << a
			case FaultReorder:
				change.ReorderedAt |= 1 << a
			case FaultLag:
				lag[a] = max(lag[a], f.GetLag())
			}
		}
	}
	if lag != [Authorities]int64{} {
		change.Lag = lag[:]
	}
	return applied
}

// InterfaceDelay returns how long after an endpoint's names become visible its network interface starts accepting
// connections. It depends on the faults in force when the endpoint is created, and on its availability zone
// and region. A fault matches the endpoint by the name of its private zone,
// execute-api.REGION.amazonaws.com in most partitions. InterfaceDelay also returns the faults that match.
func InterfaceDelay(faults []*statev1.DnsFault, at int64, region, zone string) (late time.Duration, applied []*statev1.DnsFault) {
	for _, f := range faults {
		if f.GetKind() == FaultENILate && IsFaultActive(f, at) &&
			AppliesToName(f, partition.APIDomain(region)+".") &&
			(f.GetPlace() == "" || f.GetPlace() == zone) {
			late = max(late, time.Duration(f.GetLag()))
			applied = append(applied, f)
		}
	}
	return late, applied
}
