package apigateway

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/routingrule"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	apigatewayv2v1 "github.com/posternhq/postern/proto/postern/apigatewayv2/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type domainDecision = service.Decision[*apigatewayv2v1.DomainName]

func errOnlyRegional() error {
	return apierr.BadRequest("Only REGIONAL domain names can be managed through the API Gateway V2 API. For EDGE domain names, " +
		"please use the API Gateway V1 API. Also note that only REST APIs can be attached to EDGE domain names.")
}

// findRegional returns a domain name that version 2 may change. Version 2 does not know private names.
func findRegional(v *state.View, who service.Caller, name string) (*domainName, error) {
	d, err := findDomain(v, who, name, "")
	switch {
	case err != nil:
		return nil, errNoDomainName()
	case !isRegional(d.DomainName):
		return nil, errOnlyRegional()
	}
	return d, nil
}

// domainInVersion2 returns a public domain name as version 2 shows it.
func domainInVersion2(d *apigatewayv1.DomainName, region string) *apigatewayv2v1.DomainName {
	config := &apigatewayv2v1.DomainNameConfiguration{
		ApiGatewayDomainName:                cmp.Or(d.RegionalDomainName, d.DistributionDomainName),
		HostedZoneId:                        cmp.Or(d.RegionalHostedZoneId, d.DistributionHostedZoneId),
		CertificateArn:                      cmp.Or(d.RegionalCertificateArn, d.CertificateArn),
		CertificateName:                     cmp.Or(d.RegionalCertificateName, d.CertificateName),
		CertificateUploadDate:               new(time.Unix(int64(d.GetCertificateUploadDate()), 0).UTC().Format(time.RFC3339)),
		DomainNameStatus:                    d.DomainNameStatus,
		DomainNameStatusMessage:             d.DomainNameStatusMessage,
		EndpointType:                        new(d.GetEndpointConfiguration().GetTypes().GetValues()[0]),
		IpAddressType:                       d.GetEndpointConfiguration().IpAddressType,
		SecurityPolicy:                      d.SecurityPolicy,
		OwnershipVerificationCertificateArn: d.OwnershipVerificationCertificateArn,
	}
	return &apigatewayv2v1.DomainName{
		ApiMappingSelectionExpression: new("$request.basepath"),
		DomainName:                    d.DomainName,
		DomainNameArn:                 withARN(d, region).DomainNameArn,
		DomainNameConfigurations:      []*apigatewayv2v1.DomainNameConfiguration{config},
		RoutingMode:                   new(routingrule.ModeOf(d).InVersion2()),
		Tags:                          &awsv1.StringMap{Entries: d.GetTags().GetEntries()},
	}
}

// soleConfiguration validates the configurations in a request. It returns nil if there is none.
func soleConfiguration(all []*apigatewayv2v1.DomainNameConfiguration) (*apigatewayv2v1.DomainNameConfiguration, error) {
	if len(all) == 0 {
		return nil, nil
	}
	c := all[0]
	switch {
	case len(all) > 1:
		return nil, apierr.BadRequest("Invalid input. Expected one domain name configuration")
	case c.GetEndpointType() != "" && !strings.EqualFold(c.GetEndpointType(), typeRegional):
		return nil, apierr.BadRequest("%s endpoint type is not supported for APIGatewayV2 domainName.", c.GetEndpointType())
	case c.GetSecurityPolicy() != "" && !strings.EqualFold(c.GetSecurityPolicy(), tls12):
		return nil, apierr.BadRequest("%s is not supported for APIGatewayV2 domainName.", c.GetSecurityPolicy())
	case !slices.Contains([]string{"", ipv4, dualstack}, c.GetIpAddressType()):
		return nil, errIPAddressType()
	}
	return c, nil
}

func (s *version2) CreateDomainName(ctx context.Context, req *apigatewayv2v1.CreateDomainNameRequest) (*apigatewayv2v1.DomainName, error) {
	c, err := soleConfiguration(req.GetDomainNameConfigurations())
	if err != nil {
		return nil, err
	}
	regional := &apigatewayv1.CreateDomainNameRequest{
		DomainName:                          req.DomainName,
		RegionalCertificateArn:              new(c.GetCertificateArn()),
		RegionalCertificateName:             new(c.GetCertificateName()),
		OwnershipVerificationCertificateArn: new(c.GetOwnershipVerificationCertificateArn()),
		RoutingMode:                         req.RoutingMode,
		Tags:                                req.GetTags(),
		EndpointConfiguration: &apigatewayv1.EndpointConfiguration{
			Types:         &awsv1.StringList{Values: []string{typeRegional}},
			IpAddressType: new(c.GetIpAddressType()),
		},
	}
	return service.Create(ctx, s.v1.cfg, req, func(v *state.View, who service.Caller) (*domainDecision, error) {
		created, err := s.v1.createDomain(v, who, regional)
		if err != nil {
			return nil, err
		}
		return withAnswer(created, domainInVersion2(created.Answer, who.Region)), nil
	})
}

func (s *version2) GetDomainName(ctx context.Context, req *apigatewayv2v1.GetDomainNameRequest) (*apigatewayv2v1.DomainName, error) {
	d, err := s.v1.GetDomainName(ctx, &apigatewayv1.GetDomainNameRequest{DomainName: req.GetDomainName()})
	if err != nil {
		return nil, err
	}
	return domainInVersion2(d, service.CallerOf(ctx).Region), nil
}

func (s *version2) GetDomainNames(
	ctx context.Context, req *apigatewayv2v1.GetDomainNamesRequest,
) (*apigatewayv2v1.GetDomainNamesResponse, error) {
	limit, err := pageLimit(req.MaxResults)
	if err != nil {
		return nil, err
	}
	v, err := service.ReadView(ctx, s.v1.cfg)
	if err != nil {
		return nil, err
	}
	who := service.CallerOf(ctx)
	public := slices.DeleteFunc(ownedBy(v, who, statev1.Type_TYPE_DOMAIN_NAME, ""), func(r *statev1.Record) bool {
		return r.GetDomainName().GetDomain().GetDomainNameId() != ""
	})
	page, next, err := valuePage(public, byCreation, func(r *statev1.Record) *apigatewayv2v1.DomainName {
		return domainInVersion2(r.GetDomainName().GetDomain(), who.Region)
	}, limit, req.NextToken)
	return &apigatewayv2v1.GetDomainNamesResponse{Items: page, NextToken: next}, err
}

// UpdateDomainName replaces the configuration as a whole, if the request has one.
func (s *version2) UpdateDomainName(ctx context.Context, req *apigatewayv2v1.UpdateDomainNameRequest) (*apigatewayv2v1.DomainName, error) {
	return service.Change(ctx, s.v1.cfg, req, func(v *state.View, who service.Caller) (*domainDecision, error) {
		d, err := findRegional(v, who, req.GetDomainName())
		if err != nil {
			return nil, err
		}
		c, err := soleConfiguration(req.GetDomainNameConfigurations())
		if err != nil {
			return nil, err
		}
		after := proto.CloneOf(d.DomainName)
		if c != nil {
			after.RegionalCertificateArn = cmp.Or(given(c.CertificateArn), after.RegionalCertificateArn)
			after.RegionalCertificateName = given(c.CertificateName)
			after.OwnershipVerificationCertificateArn = given(c.OwnershipVerificationCertificateArn)
			after.EndpointConfiguration.IpAddressType = new(cmp.Or(c.GetIpAddressType(), ipv4))
			after.SecurityPolicy = new(tls12)
		}
		if req.RoutingMode != nil {
			if err := setRoutingMode(after, req.GetRoutingMode()); err != nil {
				return nil, err
			}
		}
		updated, err := s.v1.replaceDomain(d, who, after)
		if err != nil {
			return nil, err
		}
		return withAnswer(updated, domainInVersion2(updated.Answer, who.Region)), nil
	})
}

func (s *version2) DeleteDomainName(ctx context.Context, req *apigatewayv2v1.DeleteDomainNameRequest) (*apigatewayv2v1.Empty, error) {
	_, err := s.v1.DeleteDomainName(ctx, &apigatewayv1.DeleteDomainNameRequest{DomainName: req.GetDomainName()})
	return &apigatewayv2v1.Empty{}, err
}
