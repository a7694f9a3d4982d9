// Package prefixtrie finds the IP prefixes that contain an address.
//
// The package hides the generic types of the bart library behind interfaces. The compiler generates all methods of a
// generic type again in every package that can reach the type, even through an unexported field. For bart, that is
// about two seconds for each package that uses a policy. The constructors must not be inlined, for the same reason.
package prefixtrie

import (
	"iter"
	"net/netip"

	"github.com/gaissmai/bart"
)

// Set is a set of prefixes.
type Set interface {
	Insert(netip.Prefix)
	// Contains reports whether any prefix contains the address.
	Contains(netip.Addr) bool
	// All yields the prefixes in no particular order.
	All() iter.Seq[netip.Prefix]
}

// NewSet returns an empty Set.
//
//go:noinline
func NewSet() Set { return new(bart.Lite) }

// Masks maps prefixes to bit masks.
type Masks interface {
	Insert(prefix netip.Prefix, mask uint64)
	// Lookup returns the mask of the longest prefix that contains the address.
	Lookup(netip.Addr) (mask uint64, found bool)
	// LookupPrefix returns the mask of the longest prefix that contains or equals the argument.
	LookupPrefix(netip.Prefix) (mask uint64, found bool)
}

// NewMasks returns an empty Masks.
//
//go:noinline
func NewMasks() Masks { return new(bart.Table[uint64]) }
