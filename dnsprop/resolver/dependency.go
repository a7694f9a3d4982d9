package resolver

import (
	"strings"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/rdata"
	"github.com/posternhq/postern/dnsprop/zone"
)

// dependency is a kind of change that outdates the answers for other names than the changed one. The cache indexes its answers
// by their dependencies, so that a change costs time only for the answers that it affects.
type dependency struct {
	kind dependencyKind
	name string
}

type dependencyKind uint8

const (
	// onRecords is any change of the name, in any zone.
	onRecords dependencyKind = iota
	// onSubtree is a wildcard, a delegation or a zone that begins at the name, and so changes all names below it.
	onSubtree
	// onExistence is a change at or below the name, which may make the name exist or vanish.
	onExistence
	// onBranch is like onExistence, but only for a name directly below the apex of the changed zone.
	onBranch
)

func appendAncestors(list []dependency, kind dependencyKind, name string) []dependency {
	for up, ok := name, true; ok; up, ok = zone.Parent(up) {
		list = append(list, dependency{kind, up})
	}
	return list
}

// branchOf returns the name or its ancestor that is directly below apex. It returns apex if there is none.
func branchOf(name, apex string) string {
	branch := apex
	for up := name; up != apex && rdata.Within(name, apex); up, _ = zone.Parent(up) {
		branch = up
	}
	return branch
}

// appendDependencies appends what the answer for a name depends on.
func (e *entry) appendDependencies(list []dependency, name string) []dependency {
	list = appendAncestors(list, onSubtree, name)
	if above, isSynthesized := strings.CutPrefix(e.Wildcard, "*."); isSynthesized {
		// A wildcard stops matching once a name between itself and the queried name exists (RFC 4592, 3.3.1).
		list = append(list, dependency{onExistence, branchOf(name, above)}, dependency{onExistence, e.Wildcard})
	}
	if e.Shadowed {
		list = appendAncestors(list, onBranch, name)
	}
	for _, target := range e.Aliases {
		list = append(list, dependency{onRecords, target})
		list = appendAncestors(list, onSubtree, target)
		list = appendAncestors(list, onBranch, target)
	}
	return list
}

// dependenciesOn returns the dependencies that a change touches, each once. isOwnZone is false for the cache of another zone,
// which the change reaches only through aliases.
func dependenciesOn(c *zone.Change, isOwnZone bool) map[dependency]bool {
	touched := map[dependency]bool{}
	for _, r := range c.Records {
		touched[dependency{onRecords, r.Name}] = true
		if !isOwnZone || c.Zone == (zone.Ref{}) {
			continue
		}
		if apex, isWildcard := strings.CutPrefix(r.Name, "*."); isWildcard || r.Type == dns.TypeNS || r.Type == dns.TypeSOA {
			touched[dependency{onSubtree, apex}] = true
		}
		touched[dependency{onBranch, branchOf(r.Name, c.Zone.Apex)}] = true
		for up, ok := r.Name, true; ok; up, ok = zone.Parent(up) {
			touched[dependency{onExistence, up}] = true
		}
	}
	return touched
}

// index records the dependencies of an answer, except those on its own name, which c.names finds. c.mu is held.
func (c *cache) index(k *cachedName, e *entry) {
	for _, d := range e.appendDependencies(make([]dependency, 0, 16), k.name) {
		if d.name == k.name || c.dependents[d][k] {
			continue
		}
		if c.dependents[d] == nil {
			c.dependents[d] = map[*cachedName]bool{}
		}
		c.dependents[d][k] = true
		k.dependencies = append(k.dependencies, d)
	}
}

// unindex removes a name from the index. c.mu is held.
func (c *cache) unindex(k *cachedName) {
	for _, d := range k.dependencies {
		delete(c.dependents[d], k)
		if len(c.dependents[d]) == 0 {
			delete(c.dependents, d)
		}
	}
}
