package trace

import (
	"testing"

	"github.com/posternhq/postern/controlplane/service/dnschange"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestPortOfALoadBalancersEdgeCounts(t *testing.T) {
	edges := []*statev1.Place{
		{Id: "target", Az: "us-west-2a", VpcPort: 443},
		{Id: "balancer", Az: "us-west-2b", VpcPort: 8443},
		{Id: "public", Az: "none", VpcPort: 9443},
	}
	at := dnschange.ZonalAddress{Address: "10.0.0.5", Zone: "us-west-2a"}
	for forwarded, want := range map[bool]string{false: "443 (target)", true: "443 (target) and 8443 (balancer)"} {
		if got := portsOnPath(edges, at, forwarded).String(); got != want {
			t.Errorf("forwarded is %v: got %s, want %s", forwarded, got, want)
		}
	}
}
