package iam

import (
	"context"
	"encoding/xml"
	"strings"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// SAML providers can be named in trust policies, but nobody can sign in with their assertions:
// STS has no AssumeRoleWithSAML.

func samlProviderKey(account, name string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_SAML_PROVIDER, Account: account, ID: name}
}

func findSAMLProvider(v *state.View, c service.Caller, arn string) (*statev1.Record, error) {
	name, ok := strings.CutPrefix(arn, identity.SAMLProviderARN(c.Account, ""))
	r := v.Get(samlProviderKey(c.Account, name))
	if !ok || r == nil {
		return nil, noSuchEntity("Manifest not found for arn %s", arn)
	}
	return r, nil
}

// checkMetadata returns an error unless the document is SAML 2.0 metadata in XML, with an entity descriptor
// as its root.
func checkMetadata(document string) error {
	var root struct{ XMLName xml.Name }
	if err := xml.Unmarshal([]byte(document), &root); err != nil || !strings.HasPrefix(root.XMLName.Local, "Entit") {
		return invalidInput("Could not parse metadata: it must be an XML document with an EntityDescriptor.")
	}
	return nil
}

func (s *server) CreateSAMLProvider(ctx context.Context, req *iamv1.CreateSAMLProviderRequest) (*iamv1.CreateSAMLProviderResponse, error) {
	return service.Change(ctx, s.cfg, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*iamv1.CreateSAMLProviderResponse], error) {
		if err := checkMetadata(req.GetSamlMetadataDocument()); err != nil {
			return nil, err
		}
		tags, err := setTags(nil, req.GetTags())
		if err != nil {
			return nil, err
		}
		p := &statev1.SamlProvider{
			Name:      req.GetName(),
			Metadata:  req.GetSamlMetadataDocument(),
			Id:        s.cfg.RandomString("0123456789abcdef", 32),
			CreatedAt: s.cfg.Now().Unix(),
			Tags:      tags,
		}
		txn, err := addition(v, state.NewRecord(samlProviderKey(c.Account, p.GetName()), p),
			entityExists("A provider with name %s already exists.", p.GetName()), maxProviders, "SAMLProvidersPerAccount")
		if err != nil {
			return nil, err
		}
		return service.NewDecision(txn, &iamv1.CreateSAMLProviderResponse{
			SamlProviderArn: new(identity.SAMLProviderARN(c.Account, p.GetName())),
			Tags:            shownTags(tags),
		}), nil
	})
}

func (s *server) UpdateSAMLProvider(ctx context.Context, req *iamv1.UpdateSAMLProviderRequest) (*iamv1.UpdateSAMLProviderResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, findSAMLProvider, req.GetSamlProviderArn(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*iamv1.UpdateSAMLProviderResponse, error) {
		answer := &iamv1.UpdateSAMLProviderResponse{SamlProviderArn: req.SamlProviderArn}
		if req.SamlMetadataDocument == nil {
			return answer, nil
		}
		r.GetSamlProvider().Metadata = req.GetSamlMetadataDocument()
		return answer, checkMetadata(req.GetSamlMetadataDocument())
	})
}

func (s *server) DeleteSAMLProvider(ctx context.Context, req *iamv1.DeleteSAMLProviderRequest) (*iamv1.EmptyResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*iamv1.EmptyResponse], error) {
		r, err := findSAMLProvider(v, c, req.GetSamlProviderArn())
		if err != nil {
			return nil, err
		}
		return service.NewDecision(service.DeleteTxn(r), &iamv1.EmptyResponse{}), nil
	})
}

func (s *server) GetSAMLProvider(ctx context.Context, req *iamv1.GetSAMLProviderRequest) (*iamv1.GetSAMLProviderResponse, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg, findSAMLProvider, req.GetSamlProviderArn())
	if err != nil {
		return nil, err
	}
	p := r.GetSamlProvider()
	return &iamv1.GetSAMLProviderResponse{
		SamlProviderUuid:     new(p.GetId()),
		SamlMetadataDocument: new(p.GetMetadata()),
		CreateDate:           date(p.GetCreatedAt()),
		Tags:                 shownTags(p.GetTags()),
	}, nil
}

func (s *server) ListSAMLProviders(ctx context.Context, _ *iamv1.ListSAMLProvidersRequest) (*iamv1.ListSAMLProvidersResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	account := service.CallerOf(ctx).Account
	answer := &iamv1.ListSAMLProvidersResponse{}
	for r := range v.List(statev1.Type_TYPE_SAML_PROVIDER, account, "", "") {
		p := r.GetSamlProvider()
		answer.SamlProviderList = append(answer.SamlProviderList, &iamv1.SAMLProviderListEntry{
			Arn:        new(identity.SAMLProviderARN(account, p.GetName())),
			CreateDate: date(p.GetCreatedAt()),
		})
	}
	return answer, nil
}

func (s *server) TagSAMLProvider(ctx context.Context, req *iamv1.TagSAMLProviderRequest) (*iamv1.EmptyResponse, error) {
	return s.tag(ctx, req, findSAMLProvider, req.GetSamlProviderArn(), req.GetTags())
}

func (s *server) UntagSAMLProvider(ctx context.Context, req *iamv1.UntagSAMLProviderRequest) (*iamv1.EmptyResponse, error) {
	return s.untag(ctx, req, findSAMLProvider, req.GetSamlProviderArn(), req.GetTagKeys())
}

func (s *server) ListSAMLProviderTags(
	ctx context.Context, req *iamv1.ListSAMLProviderTagsRequest,
) (*iamv1.ListSAMLProviderTagsResponse, error) {
	tags, truncated, next, err := s.tags(ctx, findSAMLProvider, req.GetSamlProviderArn(), req.Marker, req.MaxItems)
	return &iamv1.ListSAMLProviderTagsResponse{Tags: tags, IsTruncated: truncated, Marker: next}, err
}
