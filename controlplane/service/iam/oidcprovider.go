package iam

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pattern"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Identity providers can be named in trust policies, but nobody can sign in with their
// tokens: STS has no AssumeRoleWithWebIdentity.

// These are AWS's quotas on identity providers.
const (
	// maxProviders is the limit per account.
	maxProviders   = 100
	maxClientIDs   = 100
	maxThumbprints = 5
)

func providerKey(account, issuer string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_OIDC_PROVIDER, Account: account, ID: issuer}
}

func findProvider(v *state.View, c service.Caller, arn string) (*statev1.Record, error) {
	issuer, ok := strings.CutPrefix(arn, identity.OIDCProviderARN(c.Account, ""))
	r := v.Get(providerKey(c.Account, issuer))
	if !ok || r == nil {
		return nil, noSuchEntity("OpenIDConnect Provider not found for arn %s", arn)
	}
	return r, nil
}

var thumbprint = pattern.Lazy(`^[0-9a-fA-F]{40}$`)

func checkThumbprints(list []string) error {
	if len(list) > maxThumbprints {
		return limitExceeded("Cannot exceed quota for ThumbprintsPerOpenIdConnectProvider: %d", maxThumbprints)
	}
	for _, t := range list {
		if !thumbprint().MatchString(t) {
			return invalidInput("The thumbprint %s must have 40 hexadecimal digits.", t)
		}
	}
	return nil
}

// CreateOpenIDConnectProvider stores a provider. If the request has no thumbprints, AWS fetches one from
// the issuer's certificate. Postern never contacts the issuer and leaves the list empty.
func (s *server) CreateOpenIDConnectProvider(
	ctx context.Context, req *iamv1.CreateOpenIDConnectProviderRequest,
) (*iamv1.CreateOpenIDConnectProviderResponse, error) {
	return service.Change(ctx, s.cfg, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*iamv1.CreateOpenIDConnectProviderResponse], error) {
		u, err := url.Parse(req.GetUrl())
		if err != nil || u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" || u.User != nil {
			return nil, invalidInput("Invalid Open ID Connect Provider URL: %s must begin with https:// and have no query.", req.GetUrl())
		}
		if err := checkThumbprints(req.GetThumbprintList()); err != nil {
			return nil, err
		}
		tags, err := setTags(nil, req.GetTags())
		if err != nil {
			return nil, err
		}
		p := &statev1.OidcProvider{
			Url: strings.TrimSuffix(u.Host+u.EscapedPath(), "/"), CreatedAt: s.cfg.Now().Unix(), Tags: tags,
			ClientIds: req.GetClientIdList(), Thumbprints: req.GetThumbprintList(),
		}
		if len(p.ClientIds) > maxClientIDs {
			return nil, limitExceeded("Cannot exceed quota for ClientIdsPerOpenIdConnectProvider: %d", maxClientIDs)
		}
		r := state.NewRecord(providerKey(c.Account, p.GetUrl()), p)
		txn, err := addition(v, r, entityExists("Provider with url https://%s already exists.",
			p.GetUrl()), maxProviders, "OpenIdConnectProvidersPerAccount")
		if err != nil {
			return nil, err
		}
		return service.NewDecision(txn, &iamv1.CreateOpenIDConnectProviderResponse{
			OpenIdConnectProviderArn: new(identity.OIDCProviderARN(c.Account, p.GetUrl())), Tags: shownTags(tags),
		}), nil
	})
}

func (s *server) GetOpenIDConnectProvider(
	ctx context.Context, req *iamv1.GetOpenIDConnectProviderRequest,
) (*iamv1.GetOpenIDConnectProviderResponse, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg, findProvider, req.GetOpenIdConnectProviderArn())
	if err != nil {
		return nil, err
	}
	p := r.GetOidcProvider()
	return &iamv1.GetOpenIDConnectProviderResponse{
		Url:            new(p.GetUrl()),
		ClientIdList:   p.GetClientIds(),
		ThumbprintList: p.GetThumbprints(),
		CreateDate:     date(p.GetCreatedAt()),
		Tags:           shownTags(p.GetTags()),
	}, nil
}

func (s *server) ListOpenIDConnectProviders(
	ctx context.Context, _ *iamv1.ListOpenIDConnectProvidersRequest,
) (*iamv1.ListOpenIDConnectProvidersResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	account := service.CallerOf(ctx).Account
	answer := &iamv1.ListOpenIDConnectProvidersResponse{}
	for r := range v.List(statev1.Type_TYPE_OIDC_PROVIDER, account, "", "") {
		answer.OpenIdConnectProviderList = append(answer.OpenIdConnectProviderList,
			&iamv1.OpenIDConnectProviderListEntry{Arn: new(identity.OIDCProviderARN(account, r.GetOidcProvider().GetUrl()))})
	}
	return answer, nil
}

// changeProvider passes an OpenID Connect provider to the callback do, and commits the changes that the
// callback makes.
func (s *server) changeProvider(
	ctx context.Context, req proto.Message, arn string, do func(p *statev1.OidcProvider) error,
) (*iamv1.EmptyResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, findProvider, arn, func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*iamv1.EmptyResponse, error) {
		return &iamv1.EmptyResponse{}, do(r.GetOidcProvider())
	})
}

func (s *server) UpdateOpenIDConnectProviderThumbprint(
	ctx context.Context, req *iamv1.UpdateOpenIDConnectProviderThumbprintRequest,
) (*iamv1.EmptyResponse, error) {
	return s.changeProvider(ctx, req, req.GetOpenIdConnectProviderArn(), func(p *statev1.OidcProvider) error {
		p.Thumbprints = req.GetThumbprintList()
		return checkThumbprints(p.Thumbprints)
	})
}

func (s *server) AddClientIDToOpenIDConnectProvider(
	ctx context.Context, req *iamv1.AddClientIDToOpenIDConnectProviderRequest,
) (*iamv1.EmptyResponse, error) {
	return s.changeProvider(ctx, req, req.GetOpenIdConnectProviderArn(), func(p *statev1.OidcProvider) error {
		if slices.Contains(p.ClientIds, req.GetClientId()) {
			// As on AWS, adding an existing client ID succeeds.
			return nil
		}
		if len(p.ClientIds) >= maxClientIDs {
			return limitExceeded("Cannot exceed quota for ClientIdsPerOpenIdConnectProvider: %d", maxClientIDs)
		}
		p.ClientIds = append(p.ClientIds, req.GetClientId())
		return nil
	})
}

func (s *server) RemoveClientIDFromOpenIDConnectProvider(
	ctx context.Context, req *iamv1.RemoveClientIDFromOpenIDConnectProviderRequest,
) (*iamv1.EmptyResponse, error) {
	return s.changeProvider(ctx, req, req.GetOpenIdConnectProviderArn(), func(p *statev1.OidcProvider) error {
		p.ClientIds = slices.DeleteFunc(p.ClientIds, func(id string) bool { return id == req.GetClientId() })
		return nil
	})
}

// DeleteOpenIDConnectProvider deletes a provider. As on AWS, it succeeds if the provider does not exist.
func (s *server) DeleteOpenIDConnectProvider(
	ctx context.Context, req *iamv1.DeleteOpenIDConnectProviderRequest,
) (*iamv1.EmptyResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*iamv1.EmptyResponse], error) {
		r, err := findProvider(v, c, req.GetOpenIdConnectProviderArn())
		if err != nil {
			return service.NewDecision(nil, &iamv1.EmptyResponse{}), nil
		}
		return service.NewDecision(service.DeleteTxn(r), &iamv1.EmptyResponse{}), nil
	})
}

func (s *server) TagOpenIDConnectProvider(ctx context.Context, req *iamv1.TagOpenIDConnectProviderRequest) (*iamv1.EmptyResponse, error) {
	return s.tag(ctx, req, findProvider, req.GetOpenIdConnectProviderArn(), req.GetTags())
}

func (s *server) UntagOpenIDConnectProvider(
	ctx context.Context, req *iamv1.UntagOpenIDConnectProviderRequest,
) (*iamv1.EmptyResponse, error) {
	return s.untag(ctx, req, findProvider, req.GetOpenIdConnectProviderArn(), req.GetTagKeys())
}

func (s *server) ListOpenIDConnectProviderTags(
	ctx context.Context, req *iamv1.ListOpenIDConnectProviderTagsRequest,
) (*iamv1.ListOpenIDConnectProviderTagsResponse, error) {
	tags, truncated, next, err := s.tags(ctx, findProvider, req.GetOpenIdConnectProviderArn(), req.Marker, req.MaxItems)
	return &iamv1.ListOpenIDConnectProviderTagsResponse{Tags: tags, IsTruncated: truncated, Marker: next}, err
}
