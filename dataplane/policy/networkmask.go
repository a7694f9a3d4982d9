package policy

import (
	"cmp"
	"encoding/binary"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/dataplane/policy/prefixtrie"
)

// networkMask evaluates the IpAddress and NotIpAddress conditions of up to 64 rules on one key with a
// single lookup. It does not cover ForAllValues or ForAnyValue. absent, flip and tested are bit masks with
// one bit per rule, as in keyMask.
//
// Each prefix in the trie is also marked with the rules of all wider prefixes that contain it. A
// longest-prefix match therefore yields every rule that lists the address.
type networkMask struct {
	key keyRef
	// presentBit is the key's bit in Request.present and slot is its index in Request.addrs, if a Request stores the key's
	// value as an address. Otherwise presentBit is 0.
	presentBit uint64
	slot       int
	absent     uint64
	flip       uint64
	tested     uint64
	// ranges4 and few hold the IPv4 and IPv6 prefixes if there are only a few.
	ranges4 []ipv4Range
	few     []prefixMask
	// trie holds the prefixes if there are too many to test one by one.
	trie prefixtrie.Masks
	// sole replaces trie if all prefixes come from a single condition. It is that condition's own trie, so
	// no copy is built.
	sole  prefixtrie.Set
	lists []networkList
}

// ipv4Range is a range of IPv4 addresses that the same rules list. It ends where the next range begins.
type ipv4Range struct {
	first uint32
	rules uint64
}

type networkList struct {
	set   *networkSet
	rules uint64
}

type prefixMask struct {
	prefix netip.Prefix
	rules  uint64
}

// tryAddIPCondition moves a rule's IpAddress or NotIpAddress condition into the batch's lookup table for its key
// (a networkMask); bit identifies the rule. It returns false if the table can't express the condition, or
// already contains another condition of the same rule.
func (b *ruleBatch) tryAddIPCondition(c *condition, bit uint64) bool {
	if c.op.family != familyIP || c.op.set != noSet {
		return false
	}
	i := slices.IndexFunc(b.networks, func(n networkMask) bool { return n.key.name == c.key.name })
	if i < 0 {
		i = len(b.networks)
		b.networks = append(b.networks, networkMask{key: c.key, absent: b.all, flip: b.all})
	}
	n := &b.networks[i]
	if n.tested&bit != 0 {
		return false
	}
	n.tested |= bit
	n.absent, n.flip = setOrClearBit(n.absent, bit, c.op.negated || c.op.ifExists), setOrClearBit(n.flip, bit, c.op.negated)
	n.lists = append(n.lists, networkList{&c.networks, bit})
	return true
}

// buildLookup builds the structure for looking up an address among the conditions' prefixes. If there are many
// prefixes and all come from one condition, it reuses that condition's trie, so that the Programs derived
// by Bind share its memory.
func (n *networkMask) buildLookup() {
	var all []prefixMask
	for _, l := range n.lists {
		for p := range l.set.all() {
			all = append(all, prefixMask{p, l.rules})
		}
	}
	n.slot = addrSlot(n.key.key)
	if n.slot >= 0 {
		n.presentBit = 1 << n.key.key
	}
	lists := n.lists
	n.lists = nil
	switch {
	case len(all) <= fewPrefixes:
	case len(lists) == 1:
		n.sole = lists[0].set.many
		return
	default:
		n.trie = newTrie(all)
		return
	}
	n.ranges4 = newIPv4Ranges(all)
	n.few = slices.DeleteFunc(all, func(p prefixMask) bool { return p.prefix.Addr().Is4() })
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

// fewPrefixes is the number of prefixes up to which testing each is as fast as
// a trie.
const fewPrefixes = 32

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

func (n *networkMask) satisfiedRules(r *Request) uint64 {
	if r.present&n.presentBit == 0 {
		return n.satisfiedRulesSlow(r)
	}
	a := r.addrs[n.slot]
	// These are the two usual cases of rulesContaining. Handling them here saves a call.
	switch {
	case n.ranges4 != nil && a.Is4():
		return rulesForIPv4(n.ranges4, ipv4ToUint32(a)) ^ n.flip
	case n.sole != nil && a.IsValid():
		if n.sole.Contains(a) {
			return n.tested ^ n.flip
		}
		return n.flip
	}
	return n.rulesContaining(a) ^ n.flip
}

// satisfiedRulesSlow is the slow path of satisfiedRules, for a key whose value is not in Request.addrs.
func (n *networkMask) satisfiedRulesSlow(r *Request) uint64 {
	f := r.lookup(&n.key)
	if f.n == 0 {
		return n.absent
	}
	var hits uint64
	for i := range f.n {
		if a, ok := parseAddr(f.at(i)); ok {
			hits |= n.rulesContaining(a)
		}
	}
	return hits ^ n.flip
}

// rulesContaining returns a bit mask of the rules that list a prefix containing a. An IPv4 address never matches an
// IPv6 prefix, nor the reverse, and the zero Addr matches nothing.
func (n *networkMask) rulesContaining(a netip.Addr) (rules uint64) {
	switch {
	case n.sole != nil:
		if a.IsValid() && n.sole.Contains(a) {
			rules = n.tested
		}
		return rules
	case n.trie != nil:
		if a.IsValid() {
			rules, _ = n.trie.Lookup(a)
		}
		return rules
	}
	if a.Is4() {
		return rulesForIPv4(n.ranges4, ipv4ToUint32(a))
	}
	for i := range n.few {
		if n.few[i].prefix.Contains(a) {
			rules |= n.few[i].rules
		}
	}
	return rules
}
