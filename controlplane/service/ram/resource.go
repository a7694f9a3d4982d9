package ram

import (
	"context"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/share"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	ramv1 "github.com/posternhq/postern/proto/postern/ram/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// resourceType is a type of resource that can be shared.
type resourceType struct {
	// name is RAM's name for the type, and permission is the name of its default permission.
	name, permission string
	// The ARN of a resource contains service, and ends with prefix and the ID of the resource's record.
	service, prefix string
	record          statev1.Type
}

var resourceTypes = []resourceType{
	{"ec2:TransitGateway", "AWSRAMDefaultPermissionTransitGateway", "ec2", "transit-gateway/", statev1.Type_TYPE_TRANSIT_GATEWAY},
	{
		"route53resolver:ResolverRule", "AWSRAMDefaultPermissionResolverRule",
		"route53resolver", "resolver-rule/", statev1.Type_TYPE_RESOLVER_RULE,
	},
	{
		"apigateway:Domainnames", "AWSRAMPermissionAPIGatewayDomainNameAccessAssociation",
		"apigateway", "/domainnames/", statev1.Type_TYPE_DOMAIN_NAME,
	},
}

// typeOf returns the type of the resource with an ARN. It returns an error unless the resource can be shared, and
// exists in the account and region of a share.
func typeOf(v *state.View, in *statev1.ResourceShare, arn string) (resourceType, error) {
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 || parts[0] != "arn" {
		return resourceType{}, apierr.New(apierr.KindInvalid, "MalformedArnException",
			"The specified resource ARN %.200s is not valid.", arn)
	}
	owner := in.GetShare().GetOwningAccountId()
	region := regionOf(in)
	for _, t := range resourceTypes {
		if t.service != parts[2] || !strings.HasPrefix(parts[5], t.prefix) {
			continue
		}
		id, own := strings.CutPrefix(arn, partition.ARN(t.service, region, owner, t.prefix))
		// Only private domain names can be shared, and only their IDs contain a plus sign.
		public := t.record == statev1.Type_TYPE_DOMAIN_NAME && !strings.Contains(id, "+")
		if !own || public || v.Get(state.Key{Type: t.record, Account: owner, Region: region, ID: id}) == nil {
			return t, unknownResource("The resource %.200s does not exist in the account %s and the region %s.", arn, owner, region)
		}
		return t, nil
	}
	return resourceType{}, apierr.Unsupported(
		"Postern can share only transit gateways, Resolver rules and private domain names, not %.200s", arn)
}

func regionOf(one *statev1.ResourceShare) string {
	return strings.Split(one.GetShare().GetResourceShareArn(), ":")[3]
}

// resourcesOf returns the resources of a share that have not been deleted.
func resourcesOf(v *state.View, one *statev1.ResourceShare) []*ramv1.Resource {
	var all []*ramv1.Resource
	for _, r := range one.GetResources() {
		if t, err := typeOf(v, one, r.GetArn()); err == nil {
			all = append(all, &ramv1.Resource{
				Arn:                 new(r.GetArn()),
				Type:                &t.name,
				ResourceShareArn:    one.GetShare().ResourceShareArn,
				Status:              new("AVAILABLE"),
				ResourceRegionScope: new("REGIONAL"),
				CreationTime:        seconds(r.GetAddedAt()),
				LastUpdatedTime:     seconds(r.GetAddedAt()),
			})
		}
	}
	return all
}

func (s *server) ListResources(ctx context.Context, req *ramv1.ListResourcesRequest) (*ramv1.ListResourcesResponse, error) {
	v, visible, err := s.visibleShares(ctx, req.GetResourceOwner(), req.GetResourceShareArns())
	if err != nil {
		return nil, err
	}
	var all []*ramv1.Resource
	for _, one := range visible {
		if req.GetResourceRegionScope() == "GLOBAL" || req.Principal != nil && indexOfPrincipal(one, req.GetPrincipal()) < 0 {
			continue
		}
		for _, r := range resourcesOf(v, one) {
			if selects(req.GetResourceArns(), r.GetArn()) && matches(strings.ToLower(req.GetResourceType()), strings.ToLower(r.GetType())) {
				all = append(all, r)
			}
		}
	}
	found, next := page(req, all, func(r *ramv1.Resource) string { return r.GetResourceShareArn() + " " + r.GetArn() })
	return &ramv1.ListResourcesResponse{Resources: found, NextToken: next}, nil
}

// checkPermissions accepts only the default permissions, which are the only ones for these types of resources.
func checkPermissions(arns []string) error {
	for _, arn := range arns {
		isIt := func(t resourceType) bool { return strings.HasSuffix(arn, ":ram::aws:permission/"+t.permission) }
		if !slices.ContainsFunc(resourceTypes, isIt) {
			return apierr.Unsupported(
				"Postern has only the default permission of each resource type, not %.200s: leave out permissionArns", arn)
		}
	}
	return nil
}

// permissionsOf returns the default permission for each type of resource in a share.
func permissionsOf(v *state.View, one *statev1.ResourceShare) []*ramv1.ResourceSharePermissionSummary {
	resources := resourcesOf(v, one)
	var all []*ramv1.ResourceSharePermissionSummary
	for _, t := range resourceTypes {
		if slices.ContainsFunc(resources, func(r *ramv1.Resource) bool { return r.GetType() == t.name }) {
			all = append(all, &ramv1.ResourceSharePermissionSummary{
				Arn:            new(partition.Of(regionOf(one)).ARN("ram", "", "aws", "permission/"+t.permission)),
				Name:           &t.permission,
				ResourceType:   &t.name,
				Version:        new("1"),
				DefaultVersion: new(true),
				Status:         new("ASSOCIATED"),
			})
		}
	}
	return all
}

func (s *server) ListResourceSharePermissions(
	ctx context.Context, req *ramv1.ListResourceSharePermissionsRequest,
) (*ramv1.ListResourceSharePermissionsResponse, error) {
	v, _, r, err := service.ReadRecord(ctx, s.cfg, findUsableShare, req.GetResourceShareArn())
	if err != nil {
		return nil, err
	}
	found, next := page(req, permissionsOf(v, r.GetResourceShare()), (*ramv1.ResourceSharePermissionSummary).GetArn)
	return &ramv1.ListResourceSharePermissionsResponse{Permissions: found, NextToken: next}, nil
}

// findUsableShare returns a share that the caller owns or may use.
func findUsableShare(v *state.View, c service.Caller, arn string) (*statev1.Record, error) {
	if r := anyShare(v, c, arn); r != nil && share.Reaches(v, r.GetResourceShare(), c.Account) {
		return r, nil
	}
	return findShare(v, c, arn)
}
