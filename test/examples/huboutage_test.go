package examples

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/posternhq/postern/test/optional"
)

// A transit gateway, its share, a zone's authorization, the organization and an instance survive a restore and a
// change of leader.
func TestHubSurvivesOutages(t *testing.T) {
	optional.Tool(t, "curl")
	const organization = "o-a1b2c3d4e5"
	c := startProcesses(t)
	hub := c.account("123456789012")
	spoke := c.account("444455556666")
	hub.postern("admin", "settings", "--organization", "*="+organization)
	center := hub.deploy("hub", "transit-hub/hub.yaml", map[string]string{"SpokeAccount": spoke.ID, "OrganizationId": organization})
	gateway := map[string]string{"GatewayId": center["GatewayId"]}
	edge := spoke.deploy("spoke", "transit-hub/spoke.yaml", gateway)
	zone := new(center["ZoneId"])
	vpc := &route53types.VPC{VPCId: new(edge["VpcId"]), VPCRegion: region}
	_, err := route53.NewFromConfig(hub.config()).CreateVPCAssociationAuthorization(t.Context(),
		&route53.CreateVPCAssociationAuthorizationInput{HostedZoneId: zone, VPC: vpc})
	c.must(err)

	backup := c.backUp()
	spoke.remove("spoke")
	hub.remove("hub")
	hub.postern("admin", "settings", "--organization", "*=o-elsewhere00")
	leader := c.restore(backup)

	_, err = route53.NewFromConfig(spoke.config()).AssociateVPCWithHostedZone(t.Context(),
		&route53.AssociateVPCWithHostedZoneInput{HostedZoneId: zone, VPC: vpc})
	c.must(err)
	call := func(when string) {
		t.Helper()
		hub.postern("wait", "--latest")
		body := spoke.postern("vpc", "exec", "client", "--", "sh", "-c", signedCurl, center["Url"], "60")
		if !strings.Contains(body, edge["InstanceId"]) || !strings.Contains(body, edge["Address"]) {
			t.Fatalf("%s: the API answers %s, want the session and the address of the instance in %v", when, body, edge)
		}
	}
	call("after the restore")
	c.must(leader.Kill())
	_, err = c.Leader(t.Context())
	c.must(err)
	call("under a new leader")

	// A new attachment requires the share.
	spoke.remove("spoke")
	spoke.deploy("spoke", "transit-hub/spoke.yaml", gateway)
}
