package resolver

import (
	"slices"
	"testing"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/zone"
)

func TestChangeVisitsOnlyItsDependents(t *testing.T) {
	synthesized := answer(true, 0, 100)
	synthesized.Wildcard = "*.apps.example."
	alias := answer(true, 0, 100)
	alias.Aliases = []string{"target.example."}
	c := newCache(3)
	c.store("plain.hosts.example.", dns.TypeA, answer(true, 0, 100))
	c.store("a.b.apps.example.", dns.TypeA, synthesized)
	c.store("alias.example.", dns.TypeA, alias)

	for changed, want := range map[string][]string{
		"new.hosts.example.": nil,
		"c.apps.example.":    nil,
		"*.hosts.example.":   {"plain.hosts.example."},
		"*.apps.example.":    {"a.b.apps.example."},
		"c.b.apps.example.":  {"a.b.apps.example."},
		"target.example.":    {"alias.example."},
	} {
		change := &zone.Change{Zone: zone.Ref{ID: "Z1", Apex: "example."}, Records: []zone.Record{{Name: changed, Type: dns.TypeA}}}
		var visited []string
		for d := range dependenciesOn(change, true) {
			for cached := range c.dependents[d] {
				visited = append(visited, cached.name)
			}
		}
		if visited = slices.Compact(visited); !slices.Equal(visited, want) {
			t.Errorf("a change of %s visits %v, want %v", changed, visited, want)
		}
	}

	for _, element := range c.names {
		c.remove(element)
	}
	if len(c.dependents) != 0 {
		t.Errorf("the index of an empty cache has %v", c.dependents)
	}
}
