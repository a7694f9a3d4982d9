package health

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/edgehealth"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

func TestThresholdsForDNSFailover(t *testing.T) {
	for _, c := range []struct {
		name string
		// groups lists each target as its zone, followed by - if it is unhealthy. A bar separates groups.
		groups                 string
		extra, percent         int32
		crossZone, application bool
		// leaving lists the zones that are below the threshold.
		leaving    string
		aliasFails bool
	}{
		{name: "the default", groups: "a- a b-", leaving: "b"},
		{name: "a count", groups: "a- a b b", extra: 1, leaving: "a"},
		{name: "a count that no zone has", groups: "a b", extra: 1, leaving: "ab", aliasFails: true},
		{name: "a count across zones", groups: "a- a b", extra: 1, crossZone: true},
		{name: "too few across zones", groups: "a- b", extra: 1, crossZone: true, leaving: "ab", aliasFails: true},
		{name: "a percentage", groups: "a- a- a b- b", percent: 50, leaving: "a"},
		{name: "no threshold", groups: "a- b", extra: -1},
		{name: "one group of an NLB", groups: "a- b | a b", leaving: "a"},
		{name: "one group of an ALB", groups: "a- b | a b", application: true},
		{name: "all groups of an ALB", groups: "a- b | a- b", application: true, leaving: "a"},
	} {
		m := Monitor{unhealthyTargets: map[edgehealth.Target]bool{}}
		service := &dnsv1.Service{Application: c.application}
		for targets := range strings.SplitSeq(c.groups, "|") {
			g := &dnsv1.ServiceGroup{Arn: targets, ExtraHealthy: c.extra, PercentHealthy: c.percent}
			for i, target := range strings.Fields(targets) {
				g.Targets = append(g.Targets, &dnsv1.ServiceTarget{Port: uint32(i), Zone: target[:1]})
				m.unhealthyTargets[edgehealth.Target{Group: targets, Port: uint32(i)}] = strings.HasSuffix(target, "-")
			}
			if c.crossZone {
				service.CrossZoneGroups = append(service.CrossZoneGroups, g)
			} else {
				service.Groups = append(service.Groups, g)
			}
		}
		leaving := ""
		for _, zone := range []string{"a", "b"} {
			if m.lacksTargets(service, zone) {
				leaving += zone
			}
		}
		if aliasFails := m.failsAsAliasTarget(service); leaving != c.leaving || aliasFails != c.aliasFails {
			t.Errorf("%s: the zones %q leave and an alias fails: %t, want %q and %t", c.name, leaving, aliasFails, c.leaving, c.aliasFails)
		}
	}
}
