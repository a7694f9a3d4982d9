package resource

import (
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
)

// createLink creates a VPC link of version 1. The resource fails if the link cannot find its network load balancer,
// which happens only in strict mode. Any other kind of target is tolerated, because it can be the placeholder for a
// skipped resource.
func createLink(s *Step) {
	s.make("CreateVpcLink", nil)
	link := s.do("GetVpcLink", nil)
	if link.Get("Status") == "FAILED" && strings.Contains(link.Get("TargetArns.0"), ":loadbalancer/net/") {
		s.err = apierr.BadRequest("The VPC link %s has failed: %s. The account has no load balancer %s in this region.",
			s.physical, link.Get("StatusMessage"), link.Get("TargetArns.0"))
	}
}
