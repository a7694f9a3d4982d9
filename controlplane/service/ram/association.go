package ram

import (
	"context"
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/share"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/organization"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	ramv1 "github.com/posternhq/postern/proto/postern/ram/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxAssociations limits the resources and principals of a share, and so the size of its record.
const maxAssociations = 1000

// organizationARN matches the ARN of an organization or of an organizational unit, and captures the ID of the
// organization.
var organizationARN = pattern.Lazy(`^arn:[a-z-]+:organizations::\d{12}:(?:organization/(o-\w{10,32})|ou/(o-\w{10,32})/ou-[\w-]{13,65})$`)

func indexOfPrincipal(one *statev1.ResourceShare, principal string) int {
	return slices.IndexFunc(one.GetPrincipals(), func(p *statev1.SharePrincipal) bool { return p.GetPrincipal() == principal })
}

// isExternal reports whether a principal is an account outside the owner's organization.
func isExternal(p *statev1.SharePrincipal) bool {
	return p.GetInvitation() != nil && p.GetInvitation().GetStatus() != share.Rejected
}

// associate adds resources and principals to a share. Those that it already has stay unchanged, but an account that
// has rejected its invitation gets a new one.
func (s *server) associate(v *state.View, c service.Caller, one *statev1.ResourceShare, resources, principals []string) error {
	if len(one.GetResources())+len(one.GetPrincipals())+len(resources)+len(principals) > maxAssociations {
		return apierr.New(apierr.KindInvalid, "ResourceShareLimitExceededException",
			"A resource share can have at most %d resources and principals.", maxAssociations)
	}
	for _, arn := range resources {
		if _, err := typeOf(v, one, arn); err != nil {
			return err
		}
		if !slices.ContainsFunc(one.GetResources(), func(r *statev1.SharedResource) bool { return r.GetArn() == arn }) {
			one.Resources = append(one.Resources, &statev1.SharedResource{Arn: arn, AddedAt: s.cfg.Now().Unix()})
		}
	}
	for _, name := range principals {
		p, err := s.newPrincipal(v, c, one.GetShare(), name)
		if err != nil {
			return err
		}
		switch i := indexOfPrincipal(one, name); {
		case i < 0:
			one.Principals = append(one.Principals, p)
		case one.Principals[i].GetInvitation().GetStatus() == share.Rejected:
			one.Principals[i] = p
		}
	}
	return nil
}

// newPrincipal checks a principal of the caller's share, and invites it if it is outside the caller's organization.
func (s *server) newPrincipal(v *state.View, c service.Caller, of *ramv1.ResourceShare, name string) (*statev1.SharePrincipal, error) {
	p := &statev1.SharePrincipal{Principal: name, AddedAt: s.cfg.Now().Unix()}
	members := organization.Members(v.Settings().GetOrganizations())
	if found := organizationARN().FindStringSubmatch(name); found != nil {
		if id := found[1] + found[2]; id != members.Of(c.Account).ID() {
			return nil, notPermitted("The resource you are attempting to share can only be shared within your AWS Organization. "+
				"The account %s is not in %s: add it with `postern admin settings --organization %s=%s`.", c.Account, id, c.Account, id)
		}
		return p, nil
	}
	switch {
	case !envelope.IsAccount(name):
		return nil, invalidParameter(
			"Principal ID %.200s is malformed. It must be an account ID, or the ARN of an organization or an organizational unit.", name)
	case name == c.Account:
		return nil, invalidParameter("You cannot share a resource with your own account, %s.", name)
	case members.Together(c.Account, name):
		return p, nil
	case !of.GetAllowExternalPrincipals():
		return nil, notPermitted("Principal %s is not in your AWS organization. "+
			"You do not have permission to add external AWS accounts to a resource share.", name)
	}
	p.Invitation = &ramv1.ResourceShareInvitation{
		ResourceShareInvitationArn: new(partition.ARN("ram", c.Region, c.Account, "resource-share-invitation/"+s.cfg.NewUUID())),
		ResourceShareArn:           of.ResourceShareArn,
		ResourceShareName:          of.Name,
		SenderAccountId:            new(c.Account),
		ReceiverAccountId:          &name,
		InvitationTimestamp:        s.now(),
		Status:                     new(share.Pending),
	}
	return p, nil
}

// associationsOf returns the associations of a share with its resources and with its principals.
func associationsOf(v *state.View, one *statev1.ResourceShare) []*ramv1.ResourceShareAssociation {
	var all []*ramv1.ResourceShareAssociation
	add := func(kind, entity, status string, since *float64, external bool) {
		all = append(all, &ramv1.ResourceShareAssociation{
			ResourceShareArn:  one.GetShare().ResourceShareArn,
			ResourceShareName: one.GetShare().Name,
			AssociationType:   &kind,
			AssociatedEntity:  &entity,
			Status:            &status,
			CreationTime:      since,
			LastUpdatedTime:   since,
			External:          &external,
		})
	}
	for _, r := range resourcesOf(v, one) {
		add("RESOURCE", r.GetArn(), "ASSOCIATED", r.CreationTime, false)
	}
	for _, p := range one.GetPrincipals() {
		status := "ASSOCIATED"
		switch p.GetInvitation().GetStatus() {
		case share.Pending:
			status = "ASSOCIATING"
		case share.Rejected:
			status = "DISASSOCIATED"
		}
		add("PRINCIPAL", p.GetPrincipal(), status, seconds(p.GetAddedAt()), p.GetInvitation() != nil)
	}
	return all
}

// changing returns a share's associations with the given resources and principals, in a transitional status.
func changing(v *state.View, one *statev1.ResourceShare, entities []string, status string) []*ramv1.ResourceShareAssociation {
	var all []*ramv1.ResourceShareAssociation
	for _, a := range associationsOf(v, one) {
		if slices.Contains(entities, a.GetAssociatedEntity()) {
			a.Status = &status
			all = append(all, a)
		}
	}
	return all
}

func (s *server) AssociateResourceShare(
	ctx context.Context, req *ramv1.AssociateResourceShareRequest,
) (*ramv1.AssociateResourceShareResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, findShare, req.GetResourceShareArn(), func(
		v *state.View, c service.Caller, r *statev1.Record,
	) (*ramv1.AssociateResourceShareResponse, error) {
		one := r.GetResourceShare()
		if err := s.associate(v, c, one, req.GetResourceArns(), req.GetPrincipals()); err != nil {
			return nil, err
		}
		return &ramv1.AssociateResourceShareResponse{
			ResourceShareAssociations: changing(v, one, slices.Concat(req.GetResourceArns(), req.GetPrincipals()), "ASSOCIATING"),
			ClientToken:               req.ClientToken,
		}, nil
	})
}

// DisassociateResourceShare removes resources and principals from a share. An invited account can also call it, to
// leave the share.
func (s *server) DisassociateResourceShare(
	ctx context.Context, req *ramv1.DisassociateResourceShareRequest,
) (*ramv1.DisassociateResourceShareResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, findUsableShare, req.GetResourceShareArn(), func(
		v *state.View, c service.Caller, r *statev1.Record,
	) (*ramv1.DisassociateResourceShareResponse, error) {
		one := r.GetResourceShare()
		entities := slices.Concat(req.GetResourceArns(), req.GetPrincipals())
		i := indexOfPrincipal(one, c.Account)
		leaves := slices.Equal(entities, []string{c.Account}) && i >= 0 && isExternal(one.Principals[i])
		if r.GetKey().GetAccount() != c.Account && !leaves {
			return nil, notPermitted("Only the owner can change a resource share. An invited account can only remove itself.")
		}
		response := &ramv1.DisassociateResourceShareResponse{
			ResourceShareAssociations: changing(v, one, entities, "DISASSOCIATING"),
			ClientToken:               req.ClientToken,
		}
		one.Resources = slices.DeleteFunc(one.Resources, func(r *statev1.SharedResource) bool {
			return slices.Contains(entities, r.GetArn())
		})
		one.Principals = slices.DeleteFunc(one.Principals, func(p *statev1.SharePrincipal) bool {
			return slices.Contains(entities, p.GetPrincipal())
		})
		return response, nil
	})
}

func (s *server) GetResourceShareAssociations(
	ctx context.Context, req *ramv1.GetResourceShareAssociationsRequest,
) (*ramv1.GetResourceShareAssociationsResponse, error) {
	v, visible, err := s.visibleShares(ctx, self, req.GetResourceShareArns())
	if err != nil {
		return nil, err
	}
	var all []*ramv1.ResourceShareAssociation
	for _, one := range visible {
		for _, a := range associationsOf(v, one) {
			if a.GetAssociationType() == req.GetAssociationType() && matches(req.GetAssociationStatus(), a.GetStatus()) &&
				matches(req.GetResourceArn()+req.GetPrincipal(), a.GetAssociatedEntity()) {
				all = append(all, a)
			}
		}
	}
	found, next := page(req, all, func(a *ramv1.ResourceShareAssociation) string {
		return a.GetResourceShareArn() + " " + a.GetAssociatedEntity()
	})
	return &ramv1.GetResourceShareAssociationsResponse{ResourceShareAssociations: found, NextToken: next}, nil
}

// ListPrincipals lists the principals of the caller's shares, or the owners of the shares that the caller may use.
func (s *server) ListPrincipals(ctx context.Context, req *ramv1.ListPrincipalsRequest) (*ramv1.ListPrincipalsResponse, error) {
	v, visible, err := s.visibleShares(ctx, req.GetResourceOwner(), req.GetResourceShareArns())
	if err != nil {
		return nil, err
	}
	var all []*ramv1.Principal
	for _, one := range visible {
		wanted := func(r *ramv1.Resource) bool {
			return matches(req.GetResourceArn(), r.GetArn()) && matches(req.GetResourceType(), r.GetType())
		}
		if req.GetResourceArn()+req.GetResourceType() != "" && !slices.ContainsFunc(resourcesOf(v, one), wanted) {
			continue
		}
		principals := one.GetPrincipals()
		if req.GetResourceOwner() != self {
			principals = []*statev1.SharePrincipal{{
				Principal: one.GetShare().GetOwningAccountId(), AddedAt: int64(one.GetShare().GetCreationTime()),
			}}
		}
		for _, p := range principals {
			if selects(req.GetPrincipals(), p.GetPrincipal()) && p.GetInvitation().GetStatus() != share.Rejected {
				all = append(all, &ramv1.Principal{
					Id:               new(p.GetPrincipal()),
					ResourceShareArn: one.GetShare().ResourceShareArn,
					CreationTime:     seconds(p.GetAddedAt()),
					LastUpdatedTime:  seconds(p.GetAddedAt()),
					External:         new(isExternal(p)),
				})
			}
		}
	}
	found, next := page(req, all, func(p *ramv1.Principal) string { return p.GetResourceShareArn() + " " + p.GetId() })
	return &ramv1.ListPrincipalsResponse{Principals: found, NextToken: next}, nil
}
