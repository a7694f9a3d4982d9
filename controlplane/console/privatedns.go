package console

import (
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// privateDNS adds to j the propagation progress of private DNS, for the VPC endpoints that j's version
// changed. Private DNS bypasses the name servers: the VPC's resolvers apply it directly.
func (v *visit) privateDNS(j *journey) error {
	for _, w := range j.Writes {
		if !strings.HasPrefix(w.GetOperation(), "ec2:") {
			// Only EC2 operations change private DNS. Associating an API with an endpoint changes only that
			// API's own DNS names.
			continue
		}
		endpoints, err := v.endpoints()
		if err != nil {
			return err
		}
		for _, e := range endpoints {
			if !slices.ContainsFunc(w.GetChanges(), func(c *adminv1.AuditChange) bool { return c.GetId() == e.GetVpcEndpointId() }) {
				continue
			}
			if err := v.followPrivateDNS(j, w, e); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *visit) followPrivateDNS(j *journey, w write, e *ec2v1.VpcEndpoint) error {
	domain := partition.APIDomain(v.User.Region) + "."
	// Probe with a name that no API has, because only private DNS resolves such a name.
	answer, err := v.admin.ExplainName(v.ctx, &adminv1.ExplainNameRequest{Question: &dnsv1.Question{
		Name:  "no-api." + domain,
		Place: e.GetVpcId(),
	}})
	if err != nil {
		return err
	}
	change := &adminv1.DnsChangeStatus{Index: w.GetIndex(), Names: []string{"*." + domain}, SubmittedAtUnixNano: w.GetTimeUnixNano()}
	wanted := e.GetPrivateDnsEnabled() && !strings.HasPrefix(e.GetState(), "delet")
	if !wanted {
		change.Removed = change.Names
	}
	j.Changes = append(j.Changes, change)
	for _, server := range answer.GetServers() {
		for _, place := range server.GetExplanation().GetPlaces() {
			step := progress.Step{Change: change, Place: place.GetPlace(), Kind: "vpc", State: "waiting"}
			answers := slices.ContainsFunc(place.GetOutcomes(), func(o *dnsv1.Outcome) bool { return len(o.GetResult().GetRecords()) > 0 })
			if answers == wanted {
				step.State = progress.Done
			} else if at := place.GetChangesAt(); at != 0 {
				step.Until = time.Unix(0, at)
				if wall := place.GetChangesAtWall(); wall != 0 {
					step.UntilWall = time.Unix(0, wall)
				}
			}
			j.Steps = append(j.Steps, step)
		}
	}
	return nil
}
