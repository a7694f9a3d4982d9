package topology

import (
	"math"
	"testing"

	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func TestSourcePorts(t *testing.T) {
	entry := func(action string, first, last int32) *ec2v1.NetworkAclEntry {
		ports := &ec2v1.PortRange{From: &first, To: &last}
		return &ec2v1.NetworkAclEntry{Egress: new(true), Protocol: new("6"), CidrBlock: new(everywhere), RuleAction: &action, PortRange: ports}
	}
	type entries = []*ec2v1.NetworkAclEntry
	for name, c := range map[string]struct {
		answers entries
		// The shares of the connections that a Linux client and a function lose.
		linux, function float64
	}{
		"no port":           {nil, 1, 1},
		"Linux's range":     {entries{entry("allow", 32768, 60999)}, 0, 0.56},
		"two halves":        {entries{entry("allow", 1024, 40000), entry("allow", 40001, 65535)}, 0, 0},
		"an earlier denial": {entries{entry("deny", 32768, 65535), entry("allow", 0, 65535)}, 1, 0.51},
		"Windows's range":   {entries{entry("allow", 49152, 65535)}, 0.58, 0.75},
	} {
		acl := &ec2v1.NetworkAcl{Entrys: append(c.answers, entry("deny", 0, 65535))}
		to := End{VPC: &edgev1.VpcNetwork{Acls: map[string]*ec2v1.NetworkAcl{"": acl}}}
		for kind, want := range map[edgev1.InterfaceKind]float64{0: c.linux, Function: c.function} {
			hop := (&Network{}).ACLs(End{Kind: kind}, to, 443)
			dropped := 0.0
			for i := range uint16(1000) {
				if Drops(Obstacle([]Hop{hop}).Loss, 32768+2*i) {
					dropped++
				}
			}
			if math.Abs(dropped/1000-want) > 0.01 || hop.Partial != (want > 0 && want < 1) {
				t.Errorf("%s, %v: %+v drops %v of 1000 connections, want the share %v", name, kind, hop, dropped, want)
			}
		}
	}
}
