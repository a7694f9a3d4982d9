package applicationtest

import (
	"cmp"
	"strings"

	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// subnetPrefix and a zone form the ID of a subnet.
const subnetPrefix = "subnet-"

func (c *Cluster) traceRequest(subnet string) *adminv1.ExplainConnectionResponse {
	response := c.traceName(&c.API, adminv1.DependencyKind_DEPENDENCY_KIND_ENDPOINT)
	s := response.Survey
	s.Client = &adminv1.Dependency{Address: clientAddress}
	s.ClientVpc = "vpc-1"
	s.ClientRegion = Region
	s.ClientZone = cmp.Or(strings.TrimPrefix(subnet, subnetPrefix), ZoneA)
	for _, zone := range c.Zones {
		s.ClientVpcSubnets = append(s.ClientVpcSubnets, &adminv1.SurveyedSubnet{Id: subnetPrefix + zone, Zone: zone})
	}
	s.Dependencies = append(s.Dependencies, c.dependency(adminv1.DependencyKind_DEPENDENCY_KIND_API, Site{ID: "shop"}))
	if c.DatabaseUse != Unused {
		s.Dependencies = append(s.Dependencies, c.dependency(adminv1.DependencyKind_DEPENDENCY_KIND_FUNCTION, Site{ID: function}))
	}
	for _, p := range response.Paths {
		p.Source = clientAddress
		if s.ClientZone == c.IsolatedZone {
			stop(p, "route", "rtb-1")
		}
		if c.outageOf(Site{Zone: s.ClientZone}) != nil {
			stop(p, hopkind.Outage, s.ClientZone)
		}
		if c.outageOf(Site{ID: function}) != nil {
			stop(p, hopkind.Outage, function)
		}
	}
	return response
}

func (c *Cluster) traceDatabaseCall() *adminv1.ExplainConnectionResponse {
	response := c.traceName(&c.Database, adminv1.DependencyKind_DEPENDENCY_KIND_SERVER)
	response.Survey.Client = c.dependency(adminv1.DependencyKind_DEPENDENCY_KIND_FUNCTION, Site{ID: function})
	response.Survey.Client.Down = !c.works(Site{ID: function})
	return response
}

// traceName returns a dependency, a record and a path for each site of a name.
func (c *Cluster) traceName(n *Name, kind adminv1.DependencyKind) *adminv1.ExplainConnectionResponse {
	s := &adminv1.Survey{Routing: &dnsv1.Routing{Settled: true, Ttl: int64(n.TTL)}}
	response := &adminv1.ExplainConnectionResponse{Survey: s, Doubts: c.Doubts}
	for _, site := range n.Sites {
		d := c.dependency(kind, site)
		d.Standby = site != c.selected(n)
		s.Dependencies = append(s.Dependencies, d)
		s.Routing.Candidates = append(s.Routing.Candidates, c.record(n, site))
		if detected := c.detectedAt(n, site); !c.countsAsHealthy(n, site) {
			s.Routing.DetectedAt = detected.UnixNano()
			s.Routing.ShownAt = detected.UnixNano()
			s.LongestDetectionMs = n.Detection.Milliseconds()
		} else if !detected.IsZero() {
			s.Routing.Settled = false
		}
		path := &adminv1.ConnectionPath{Address: site.Address, Reached: true}
		if site.Blocked {
			stop(path, "security group", "sg-1")
		}
		if c.outageOf(site) != nil {
			stop(path, hopkind.Outage, site.ID)
		}
		response.Paths = append(response.Paths, path)
	}
	return response
}

func (c *Cluster) record(n *Name, s Site) *dnsv1.Candidate {
	record := &dnsv1.Candidate{Addresses: []string{s.Address}, Healthy: c.countsAsHealthy(n, s)}
	if len(n.Sites) > 1 {
		record.Record = "the record " + labelOf(s.ID)
	}
	if n.Detection > 0 {
		record.HealthCheckId = "check-" + s.ID
	}
	if s == c.selected(n) {
		record.Selected = record.Addresses
	}
	return record
}

func (c *Cluster) dependency(kind adminv1.DependencyKind, s Site) *adminv1.Dependency {
	d := &adminv1.Dependency{Kind: kind, Name: s.ID, FaultTarget: s.ID, Region: Region}
	if s.Zone != "" {
		d.Zones = []string{s.Zone}
	}
	if o := c.outageOf(s); o != nil {
		d.Faults = []string{o.fault.String()}
	}
	return d
}

// stop ends a path at a hop, unless the path has ended already. No verdict may depend on the hop's detail.
func stop(p *adminv1.ConnectionPath, kind, subject string) {
	if p.Reached {
		p.Reached = false
		p.Hops = []*adminv1.Hop{{Kind: kind, Subject: subject, Detail: "some detail"}}
	}
}
