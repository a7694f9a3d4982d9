package propagation

import (
	"cmp"
	"slices"
	"time"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// MaxInstants is how many times, at most, one change can alter a zone at a name server: once when it
// becomes visible, and once when it becomes permanent (see SettledAt).
const MaxInstants = 2

// Committed is a change with the index of its commit.
type Committed struct {
	Index  uint64
	Change *statev1.DnsChange
}

// recordSetKey is a map key that identifies one record set: a name and type in one zone. Changes with the same key
// overwrite each other. For a private zone, the field zone is its ID. For a public zone it is the zone's
// name, so a re-created zone continues the old zone's history.
type recordSetKey struct {
	zone, name, rtype string
}

// recordVersion identifies one change's value for a record set, by the positions of the change and of its record.
type recordVersion struct {
	change, record int
}

func recordSetKeyOf(change *statev1.DnsChange, r *statev1.RecordChange) recordSetKey {
	s := recordSetKey{name: r.GetName(), rtype: r.GetType()}
	if z := change.GetZone(); z.GetPrivate() {
		s.zone = z.GetId()
	} else if z != nil {
		s.zone = z.GetName()
	}
	return s
}

// ObsoleteChanges returns the DNS changes that can be deleted, because they affect no name server's answer from the
// time at onward. changes must contain every change that is not yet marked as spent; ObsoleteChanges sorts it by
// commit.
//
// A change is spent once newer changes have permanently replaced all its record sets at every name server.
// A change that deletes a record set is also spent once all older changes of that set are. The result is
// therefore sorted oldest first, and must be deleted in that order.
//
// The newest change of each region is never spent, because a region's zones exist only while they contain a
// change.
func ObsoleteChanges(changes []Committed, at time.Time) []Committed {
	slices.SortFunc(changes, func(a, b Committed) int {
		return cmp.Or(cmp.Compare(a.Index, b.Index), cmp.Compare(a.Change.GetId(), b.Change.GetId()))
	})
	// sets holds the versions of each record set, oldest first.
	sets := make(map[recordSetKey][]recordVersion, len(changes))
	// newest maps each region to the index of its newest change.
	newest := map[string]int{}
	for i, c := range changes {
		for n, r := range c.Change.GetRecords() {
			s := recordSetKeyOf(c.Change, r)
			versions := sets[s]
			if end := len(versions) - 1; end >= 0 && versions[end].change == i {
				// If one change lists the same record set twice, only its last record counts.
				versions = versions[:end]
			}
			sets[s] = append(versions, recordVersion{i, n})
		}
		if c.Change.GetZone() == nil {
			newest[c.Change.GetRegion()] = i
		}
	}
	settled := settledCache{changes: changes, at: at, masks: make([]uint8, len(changes))}
	// deciding counts, for each change, the record sets that newer changes have not replaced.
	deciding := make([]int, len(changes))
	for _, versions := range sets {
		for _, v := range versions[settled.oldestLiveVersion(versions):] {
			deciding[v.change]++
		}
	}
	gone := make([]bool, len(changes))
	var spent []Committed
	for i, c := range changes {
		if c.Change.GetZone() == nil && newest[c.Change.GetRegion()] == i {
			continue
		}
		if deciding[i] > 0 {
			removals := 0
			for n, r := range c.Change.GetRecords() {
				versions := sets[recordSetKeyOf(c.Change, r)]
				if end := len(versions) - 1; versions[end] == (recordVersion{i, n}) && isEmptyRRset(r.GetAfter()) &&
					settled.settledEverywhere(i) &&
					!slices.ContainsFunc(versions[:end], func(older recordVersion) bool { return !gone[older.change] }) {
					removals++
				}
			}
			if removals < deciding[i] {
				continue
			}
		}
		gone[i] = true
		spent = append(spent, c)
	}
	return spent
}

func isEmptyRRset(s *statev1.RRset) bool {
	return len(s.GetAddresses())+len(s.GetValues())+len(s.GetMembers()) == 0 && s.GetAlias() == ""
}

// settledCache caches, for each change, the name servers at which it is permanent at the time at, which means
// that no older change can replace it there.
type settledCache struct {
	changes []Committed
	at      time.Time
	// masks holds a bit mask for each change. Bit a is set if the change is permanent at name server a. The
	// bit given by the constant maskComputed is set once the mask has been computed.
	masks []uint8
}

const (
	maskComputed   = 1 << 7
	allAuthorities = 1<<Authorities - 1
)

func (s *settledCache) settledMask(i int) uint8 {
	if s.masks[i] == 0 {
		s.masks[i] = maskComputed
		for a := range Authorities {
			if isSettledBy(s.changes[i].Change, a, s.at) {
				s.masks[i] |= 1 << a
			}
		}
	}
	return s.masks[i]
}

func (s *settledCache) settledEverywhere(i int) bool {
	return s.settledMask(i)&allAuthorities == allAuthorities
}

// oldestLiveVersion returns the index of the oldest version of a record set that some name server may still serve. All
// earlier versions have been permanently replaced everywhere. versions is sorted oldest first.
func (s *settledCache) oldestLiveVersion(versions []recordVersion) int {
	if len(versions) == 1 {
		return 0
	}
	var at uint8
	for n := len(versions) - 1; n >= 0; n-- {
		if at |= s.settledMask(versions[n].change); at&allAuthorities == allAuthorities {
			return n
		}
	}
	return 0
}
