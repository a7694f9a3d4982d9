package policy

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/dataplane/policy/prefixtrie"
)

// networkTable maps an address to the rules of a batch that list a prefix which contains it.
//
// Each prefix in the trie is also marked with the rules of all wider prefixes that contain it. A
// longest-prefix match therefore yields every rule that lists the address.
type networkTable struct {
	// ranges4 and few hold the IPv4 and IPv6 prefixes if there are only a few.
	ranges4 []ipv4Range
	few     []prefixMask
	// trie holds the prefixes if there are too many to test one by one.
	trie prefixtrie.Masks
	// sole replaces trie if all prefixes come from a single condition. It is that condition's own trie, so
	// no copy is built.
	sole      prefixtrie.Set
	soleRules uint64
}

// ipv4Range is a range of IPv4 addresses that the same rules list. It ends where the next range begins.
type ipv4Range struct {
	first uint32
	rules uint64
}

type prefixMask struct {
	prefix netip.Prefix
	rules  uint64
}

// newNetworkTable merges the prefixes of the conditions. If there are many prefixes and all come from one condition, it
// reuses that condition's trie, so that the Programs derived by Bind share its memory.
func newNetworkTable(conditions []conditionMask) *networkTable {
	var all []prefixMask
	for _, c := range conditions {
		for p := range c.networks.all() {
			all = append(all, prefixMask{p, c.rules})
		}
	}
	switch {
	case len(all) <= fewPrefixes:
		n := &networkTable{ranges4: newIPv4Ranges(all)}
		n.few = slices.DeleteFunc(all, func(p prefixMask) bool { return p.prefix.Addr().Is4() })
		if len(n.few) > fewIPv6Prefixes {
			n.trie = newTrie(n.few)
			n.few = nil
		}
		return n
	case len(conditions) == 1:
		return &networkTable{sole: conditions[0].networks.many, soleRules: conditions[0].rules}
	}
	return &networkTable{trie: newTrie(all)}
}

// newIPv4Ranges divides all IPv4 addresses into ranges at both ends of each IPv4 prefix. The result is sorted, and begins
// at 0.0.0.0.
func newIPv4Ranges(all []prefixMask) []ipv4Range {
	firsts := []uint32{0}
	for _, p := range all {
		if p.prefix.Addr().Is4() {
			// The address after 255.255.255.255 wraps around to 0, which is in the list anyway.
			firsts = append(firsts, ipv4ToUint32(p.prefix.Masked().Addr()), ipv4ToUint32(lastAddr(p.prefix))+1)
		}
	}
	slices.Sort(firsts)
	firsts = slices.Compact(firsts)
	ranges := make([]ipv4Range, len(firsts))
	for i, first := range firsts {
		ranges[i].first = first
		var b [4]byte
		binary.BigEndian.PutUint32(b[:], first)
		for _, p := range all {
			if p.prefix.Contains(netip.AddrFrom4(b)) {
				ranges[i].rules |= p.rules
			}
		}
	}
	return ranges
}

// rulesForIPv4 returns the rules of the range that contains an address. The binary search has no branch that depends on the
// address, because the CPU could not predict such a branch.
func rulesForIPv4(ranges []ipv4Range, address uint32) uint64 {
	at := 0
	for n := len(ranges); n > 1; {
		half := n >> 1
		// The sign fills below with ones if the address is below the middle range.
		below := (int64(address) - int64(ranges[at+half].first)) >> 63
		at += half &^ int(below)
		n -= half
	}
	return ranges[at].rules
}

const (
	// fewPrefixes is the number of prefixes up to which searching ranges is as fast as a trie.
	fewPrefixes = 32
	// fewIPv6Prefixes is the number of prefixes up to which testing each is as fast as a trie.
	fewIPv6Prefixes = 6
)

func ipv4ToUint32(a netip.Addr) uint32 {
	b := a.As4()
	return binary.BigEndian.Uint32(b[:])
}

func newTrie(all []prefixMask) prefixtrie.Masks {
	slices.SortFunc(all, func(x, y prefixMask) int { return cmp.Compare(x.prefix.Bits(), y.prefix.Bits()) })
	trie := prefixtrie.NewMasks()
	for _, p := range all {
		// Inherit the rules of the longest stored prefix that contains or equals this prefix.
		wider, _ := trie.LookupPrefix(p.prefix)
		trie.Insert(p.prefix, p.rules|wider)
	}
	return trie
}

// rulesContaining returns a bit mask of the rules that list a prefix containing a. An IPv4 address never matches an
// IPv6 prefix, nor the reverse, and the zero Addr matches nothing.
func (n *networkTable) rulesContaining(a netip.Addr) (rules uint64) {
	switch {
	case n.ranges4 != nil && a.Is4():
		return rulesForIPv4(n.ranges4, ipv4ToUint32(a))
	case n.sole != nil:
		if a.IsValid() && n.sole.Contains(a) {
			rules = n.soleRules
		}
		return rules
	case n.trie != nil:
		if a.IsValid() {
			rules, _ = n.trie.Lookup(a)
		}
		return rules
	}
	for i := range n.few {
		if n.few[i].prefix.Contains(a) {
			rules |= n.few[i].rules
		}
	}
	return rules
}
