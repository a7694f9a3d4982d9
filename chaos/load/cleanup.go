package load

import (
	"context"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/internal/requestfeed"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

// Everything that the load creates has a tag or a name that marks it. CleanUp thereby also finds a resource whose creation
// was never acknowledged, and the resources of a run that was killed.

const bucketPrefix = "postern-chaos-load-"

var apiTags = map[string]string{requestfeed.LoadTag: "true"}

func ec2Tags(resourceType string) []*ec2v1.TagSpecification {
	tag := &ec2v1.Tag{Key: new(requestfeed.LoadTag), Value: new("true")}
	return []*ec2v1.TagSpecification{{ResourceType: &resourceType, Tags: []*ec2v1.Tag{tag}}}
}

func hasLoadTag(tags []*ec2v1.Tag) bool {
	return slices.ContainsFunc(tags, func(t *ec2v1.Tag) bool { return t.GetKey() == requestfeed.LoadTag })
}

// CleanUp deletes what loads have created in a cluster. No load may be running there.
func CleanUp(ctx context.Context, conn grpc.ClientConnInterface) error {
	if err := deleteAPIs(ctx, apigatewayv1.NewApiGatewayClient(conn)); err != nil {
		return err
	}
	return errors.Join(deleteNetworks(ctx, ec2v1.NewEC2Client(conn)), deleteBuckets(ctx, s3v1.NewS3Client(conn)))
}

func deleteAPIs(ctx context.Context, client apigatewayv1.ApiGatewayClient) error {
	var ids []string
	for request := (&apigatewayv1.GetRestApisRequest{Limit: new(int32(500))}); ; {
		page, err := client.GetRestApis(ctx, request)
		if err != nil {
			return err
		}
		for _, api := range page.GetItem() {
			if api.GetTags().GetEntries()[requestfeed.LoadTag] != "" {
				ids = append(ids, api.GetId())
			}
		}
		if request.Position = page.Position; page.GetPosition() == "" {
			break
		}
	}
	for _, id := range ids {
		if _, err := client.DeleteRestApi(ctx, &apigatewayv1.DeleteRestApiRequest{RestApiId: id}); err != nil {
			return err
		}
	}
	return nil
}

// deleteNetworks deletes the load's endpoints, and its VPCs with their content.
func deleteNetworks(ctx context.Context, client ec2v1.EC2Client) error {
	vpcs, vpcErr := client.DescribeVpcs(ctx, &ec2v1.DescribeVpcsRequest{})
	subnets, subnetErr := client.DescribeSubnets(ctx, &ec2v1.DescribeSubnetsRequest{})
	endpoints, endpointErr := client.DescribeVpcEndpoints(ctx, &ec2v1.DescribeVpcEndpointsRequest{})
	if err := errors.Join(vpcErr, subnetErr, endpointErr); err != nil {
		return err
	}
	var own []string
	for _, vpc := range vpcs.GetVpcs() {
		if hasLoadTag(vpc.GetTags()) {
			own = append(own, vpc.GetVpcId())
		}
	}
	var errs []error
	note := func(_ any, err error) { errs = append(errs, err) }
	for _, e := range endpoints.GetVpcEndpoints() {
		if hasLoadTag(e.GetTags()) || slices.Contains(own, e.GetVpcId()) {
			note(client.DeleteVpcEndpoints(ctx, &ec2v1.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{e.GetVpcEndpointId()}}))
		}
	}
	for _, subnet := range subnets.GetSubnets() {
		if slices.Contains(own, subnet.GetVpcId()) {
			note(client.DeleteSubnet(ctx, &ec2v1.DeleteSubnetRequest{SubnetId: subnet.SubnetId}))
		}
	}
	for _, id := range own {
		note(client.DeleteVpc(ctx, &ec2v1.DeleteVpcRequest{VpcId: &id}))
	}
	return errors.Join(errs...)
}

func deleteBuckets(ctx context.Context, client s3v1.S3Client) error {
	buckets, err := client.ListBuckets(ctx, &s3v1.ListBucketsRequest{})
	if err != nil {
		return err
	}
	for _, bucket := range buckets.GetBuckets() {
		if !strings.HasPrefix(bucket.GetName(), bucketPrefix) {
			continue
		}
		if err := deleteBucket(ctx, client, bucket.GetName()); err != nil {
			return err
		}
	}
	return nil
}

func deleteBucket(ctx context.Context, client s3v1.S3Client, name string) error {
	for hasMore := true; hasMore; {
		page, err := client.ListObjects(ctx, &s3v1.ListObjectsRequest{Bucket: name, Max: 1000})
		if err != nil {
			return err
		}
		deletion := &s3v1.DeleteObjectsRequest{Bucket: name}
		for _, entry := range page.GetEntries() {
			deletion.Keys = append(deletion.Keys, entry.GetName())
		}
		if _, err := client.DeleteObjects(ctx, deletion); err != nil {
			return err
		}
		hasMore = page.GetMore()
	}
	_, err := client.DeleteBucket(ctx, &s3v1.DeleteBucketRequest{Bucket: name})
	return err
}
