package resource

import (
	"cmp"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
)

// peer creates a peering connection between two VPCs, and accepts it in the region of the peer VPC. If that VPC belongs
// to another account, it accepts with the role that PeerRoleArn names. Without a role, that account has to accept.
func peer(s *Step) {
	s.make("CreateVpcPeeringConnection", nil)
	if status := s.do("DescribeVpcPeeringConnections", nil); status.Get("vpc_peering_connections.0.status.code") == "failed" {
		s.err = apierr.BadRequest("%s", status.Get("vpc_peering_connections.0.status.message"))
	}
	if s.err != nil {
		return
	}
	own := s.ctx
	defer func() { s.ctx = own }()
	c := service.CallerOf(own)
	owner := cmp.Or(s.text("PeerOwnerId"), c.Account)
	region := cmp.Or(s.text("PeerRegion"), c.Region)
	switch role := s.text("PeerRoleArn"); {
	case owner == c.Account:
		md, _ := metadata.FromOutgoingContext(own)
		md.Set(envelope.Region, region)
		s.ctx = metadata.NewOutgoingContext(envelope.With(own, md), md)
	case role == "":
		s.tell("The account " + owner + " has to accept it")
		return
	default:
		session := s.run("sts.AssumeRole", values{"RoleArn": role, "RoleSessionName": "AWSCloudFormation", "DurationSeconds": 900})
		s.ctx = envelope.As(own, map[string]string{
			envelope.Account:   accountOfARN(role),
			envelope.Region:    region,
			envelope.AccessKey: session.Get("credentials.access_key_id"),
			envelope.Principal: session.Get("assumed_role_user.arn"),
			envelope.UserID:    session.Get("assumed_role_user.assumed_role_id"),
			envelope.Secure:    "true",
		})
	}
	s.run("ec2.AcceptVpcPeeringConnection", values{"VpcPeeringConnectionId": s.physical})
}

// accountOfARN returns the account in an ARN, or "" if the text is not an ARN.
func accountOfARN(arn string) string {
	if parts := strings.SplitN(arn, ":", 6); len(parts) == 6 {
		return parts[4]
	}
	return ""
}
