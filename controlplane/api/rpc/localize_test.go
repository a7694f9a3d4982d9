package rpc

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/envelope"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
)

// IAM stores ARNs in the partition "aws", and clients see the ARNs in their own partition.
func TestARNsOfOtherPartitions(t *testing.T) {
	for _, c := range []struct{ region, partition string }{{"us-east-1", "aws"}, {"cn-north-1", "aws-cn"}, {"us-gov-west-1", "aws-us-gov"}} {
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(envelope.Region, c.region))
		own := "arn:" + c.partition + ":iam::123456789012:policy/p"
		req := &iamv1.AttachRolePolicyRequest{RoleName: new("r"), PolicyArn: &own}
		answer, err := (&Server{}).localize(ctx, nil, req, &grpc.UnaryServerInfo{FullMethod: iamv1.IAM_AttachRolePolicy_FullMethodName}, func(_ context.Context, req any) (any, error) {
			if got := req.(*iamv1.AttachRolePolicyRequest).GetPolicyArn(); got != "arn:aws:iam::123456789012:policy/p" {
				t.Errorf("%s: the service gets %s", c.region, got)
			}
			return &iamv1.ListAttachedRolePoliciesResponse{AttachedPolicies: []*iamv1.AttachedPolicy{{PolicyArn: new("arn:aws:iam::123456789012:policy/p")}}}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := answer.(*iamv1.ListAttachedRolePoliciesResponse).GetAttachedPolicies()[0].GetPolicyArn(); got != own {
			t.Errorf("%s: the client gets %s, want %s", c.region, got, own)
		}
	}
}
