package apigateway

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/aws/routingrule"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	domainNameIDLength = 8
	// regionalNameLength is the number of characters after "d-" in a regional domain name.
	regionalNameLength = 10
	// distributionLength is the number of characters after "d" in a distribution's domain name.
	distributionLength = 13

	maxPublicDomainNames  = 120
	maxPrivateDomainNames = 50

	otherAccounts = "OTHER_ACCOUNTS"
	available     = "AVAILABLE"

	tls10 = "TLS_1_0"
	tls12 = "TLS_1_2"
	// ownSecurityPolicy is the name prefix of API Gateway's own security policies.
	ownSecurityPolicy = "SecurityPolicy_"

	accessBasic  = "BASIC"
	accessStrict = "STRICT"
)

func errNoDomainName() error { return apierr.NotFound(service.NoDomainName) }

// domainName is a custom domain name together with its record and the View that it was read from. Each
// write to its base path mappings or access associations also rewrites that record, so that concurrent
// writes conflict.
type domainName struct {
	*apigatewayv1.DomainName
	record *statev1.Record
	view   *state.View
}

func findDomain(v *state.View, who service.Caller, name, id string) (*domainName, error) {
	r, err := service.FindDomainName(v, who, name, id)
	if err != nil {
		return nil, err
	}
	return &domainName{DomainName: r.GetDomainName().GetDomain(), record: r, view: v}, nil
}

// inDomain returns the body of a write operation on a custom domain name. The returned function looks up
// the domain name in the request before it runs the operation.
func inDomain[M proto.Message](req interface {
	GetDomainName() string
	GetDomainNameId() string
}, decide func(*domainName, service.Caller) (*service.Decision[M], error)) service.Decide[M] {
	return func(v *state.View, who service.Caller) (*service.Decision[M], error) {
		d, err := findDomain(v, who, req.GetDomainName(), req.GetDomainNameId())
		if err != nil {
			return nil, err
		}
		return decide(d, who)
	}
}

func (d *domainName) private() bool {
	return slices.Contains(d.GetEndpointConfiguration().GetTypes().GetValues(), typePrivate)
}

func isRegional(d *apigatewayv1.DomainName) bool {
	return slices.Contains(d.GetEndpointConfiguration().GetTypes().GetValues(), typeRegional)
}

// change returns the Txn for a write to the domain name or to one of the records that belong to it.
func (d *domainName) change(puts ...*statev1.Record) *statev1.Txn {
	txn := &statev1.Txn{}
	touch(txn, d.record)
	txn.Puts = append(txn.Puts, puts...)
	return txn
}

// withARN returns a domain name as responses show it. The ARN of a public name is not stored.
func withARN(d *apigatewayv1.DomainName, region string) *apigatewayv1.DomainName {
	if d.DomainNameArn == nil {
		d = proto.CloneOf(d)
		d.DomainNameArn = new(partition.ARN("apigateway", region, "", "/domainnames/"+d.GetDomainName()))
	}
	return d
}

// reservation returns the key of the record that reserves a public domain name across accounts. The domain
// name itself is a separate record in the owner's account.
func reservation(region, name string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_DOMAIN_NAME, Region: region, ID: name}
}

func (s *server) CreateDomainName(ctx context.Context, req *apigatewayv1.CreateDomainNameRequest) (*apigatewayv1.DomainName, error) {
	return service.Create(ctx, s.cfg, req, func(v *state.View, who service.Caller) (*service.Decision[*apigatewayv1.DomainName], error) {
		return s.createDomain(v, who, req)
	})
}

func (s *server) createDomain(
	v *state.View, who service.Caller, req *apigatewayv1.CreateDomainNameRequest,
) (*service.Decision[*apigatewayv1.DomainName], error) {
	if err := checkTags(req.GetTags().GetEntries()); err != nil {
		return nil, err
	}
	d, err := s.newDomainName(v, who, req)
	if err != nil {
		return nil, err
	}
	key := who.Key(statev1.Type_TYPE_DOMAIN_NAME, routing.DomainID(d.GetDomainName(), d.GetDomainNameId()))
	stored := &statev1.DomainName{Domain: d}
	if stored.Certificate, err = s.givenCertificate(v, key, req); err != nil {
		return nil, err
	}
	if err := requireCertificate(v, stored); err != nil {
		return nil, err
	}
	txn := service.CreateTxn(key, stored)
	if err := useDomainCertificate(v, who, d, txn); err != nil {
		return nil, err
	}
	if d.DomainNameId == nil {
		reserved := reservation(who.Region, d.GetDomainName())
		if v.Get(reserved) != nil {
			return nil, apierr.AlreadyExists(apierr.BadRequest("The domain name you provided already exists."))
		}
		txn.Guards = append(txn.Guards, service.GuardAbsent(reserved))
		txn.Puts = append(txn.Puts, state.NewRecord(reserved, &statev1.DomainName{ReservedBy: who.Account}))
	}
	addRulesRecord(v, txn, key, d)
	txn.Puts = append(txn.Puts, s.changes.OfDomain(v, nil, d, key)...)
	var warnings []string
	if len(req.GetEndpointConfiguration().GetVpcEndpointIds()) > 0 {
		warnings = append(warnings, "vpcEndpointIds gives no access to a domain name: create a domain name access association")
	}
	return decided(txn, withARN(d, who.Region), warnings...), nil
}

// newDomainName returns the domain name that a request describes.
func (s *server) newDomainName(
	v *state.View, who service.Caller, req *apigatewayv1.CreateDomainNameRequest,
) (*apigatewayv1.DomainName, error) {
	config, err := newDomainEndpoint(req.GetEndpointConfiguration())
	if err != nil {
		return nil, err
	}
	kind := config.GetTypes().GetValues()[0]
	if err := checkDomainName(req.GetDomainName(), kind); err != nil {
		return nil, err
	}
	switch {
	case kind == typePrivate && v.Settings().GetPrivateDomainNames() == "off":
		return nil, errNoPrivateNames()
	case req.GetMutualTlsAuthentication().GetTruststoreUri() != "":
		return nil, apierr.Unsupported("Postern does not implement mutualTlsAuthentication of domain names")
	}
	now := epoch(s.cfg.Now())
	d := &apigatewayv1.DomainName{
		DomainName:                          req.DomainName,
		CertificateName:                     given(req.CertificateName),
		CertificateArn:                      given(req.CertificateArn),
		CertificateUploadDate:               now,
		RegionalCertificateName:             given(req.RegionalCertificateName),
		RegionalCertificateArn:              given(req.RegionalCertificateArn),
		OwnershipVerificationCertificateArn: given(req.OwnershipVerificationCertificateArn),
		EndpointConfiguration:               config,
		DomainNameStatus:                    new(available),
		SecurityPolicy:                      new(tls12),
		EndpointAccessMode:                  given(req.EndpointAccessMode),
	}
	if req.GetSecurityPolicy() != "" {
		d.SecurityPolicy = new(req.GetSecurityPolicy())
	}
	d.Tags = givenTags(req.Tags)
	if kind == typePrivate {
		d.DomainNameId = new(s.cfg.RandomAlphanumeric(domainNameIDLength))
		d.DomainNameArn = new(partition.ARN(
			"apigateway", who.Region, who.Account, "/domainnames/"+routing.DomainID(d.GetDomainName(), d.GetDomainNameId()),
		))
		if err := setDomainPolicy(d, req.GetPolicy()); err != nil {
			return nil, err
		}
	} else if req.GetPolicy() != "" {
		return nil, errOnlyPrivateNames("policy")
	}
	s.setTargets(d, who)
	if err := setRoutingMode(d, req.GetRoutingMode()); err != nil {
		return nil, err
	}
	if err := checkDomain(d, who); err != nil {
		return nil, err
	}
	return d, checkDomainLimit(v, who, kind == typePrivate)
}

func newDomainEndpoint(given *apigatewayv1.EndpointConfiguration) (*apigatewayv1.EndpointConfiguration, error) {
	kind := typeEdge
	if types := given.GetTypes().GetValues(); len(types) == 1 {
		kind = types[0]
	} else if len(types) > 1 {
		return nil, apierr.BadRequest("Cannot create a domain name with multiple Endpoint Types.")
	}
	ip := ipv4
	if kind == typePrivate {
		ip = dualstack
	}
	if given.GetIpAddressType() != "" {
		ip = given.GetIpAddressType()
	}
	if len(given.GetVpcEndpointIds()) > 0 && kind != typePrivate {
		return nil, apierr.BadRequest("VPCEndpoints can't be specified for public domain names.")
	}
	return &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{kind}}, IpAddressType: new(ip)}, nil
}

func errNoPrivateNames() error {
	return apierr.BadRequest("Private APIs cannot be associated with custom domain names: the setting private-domain-names is off")
}

func errOnlyPrivateNames(member string) error {
	return apierr.BadRequest("%s can only be specified for PRIVATE domain names.", member)
}

// domainPattern matches a lower-case DNS name of two or more labels, or a wildcard.
var domainPattern = pattern.Lazy(`^(\*\.)?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

func checkDomainName(name, kind string) error {
	own := slices.ContainsFunc(partition.Suffixes(), func(suffix string) bool { return strings.HasSuffix(name, "."+suffix) })
	switch {
	case len(name) > 253 || !domainPattern().MatchString(name):
		return apierr.BadRequest("Invalid domain name specified: it must be a DNS name in lower case, such as api.example.com")
	case own:
		return apierr.BadRequest("Invalid domain name specified: names of AWS can't be custom domain names")
	case kind == typePrivate && strings.HasPrefix(name, "*."):
		return apierr.BadRequest("Invalid domain name specified: PRIVATE domain names can't have a wildcard")
	}
	return nil
}

// setTargets generates the host name at which API Gateway serves a custom domain name, and sets the
// matching hosted zone ID. The user's own DNS records must point to that host name, which is regional or a
// CloudFront name depending on the endpoint type.
func (s *server) setTargets(d *apigatewayv1.DomainName, who service.Caller) {
	switch kind := d.GetEndpointConfiguration().GetTypes().GetValues()[0]; {
	case kind == typeRegional && d.RegionalDomainName == nil:
		d.RegionalDomainName = new("d-" + s.cfg.RandomAlphanumeric(regionalNameLength) + "." + dnschange.APIDomain(who.Region))
		d.RegionalHostedZoneId = new(dnschange.APIZone(who.Region))
		d.DistributionDomainName, d.DistributionHostedZoneId = nil, nil
	case kind == typeEdge && d.DistributionDomainName == nil:
		d.DistributionDomainName = new("d" + s.cfg.RandomAlphanumeric(distributionLength) + "." + dnschange.DistributionDomain)
		d.DistributionHostedZoneId = new(dnschange.DistributionZone)
		d.RegionalDomainName, d.RegionalHostedZoneId = nil, nil
	}
}

// checkDomain validates a complete domain name before it is stored.
func checkDomain(d *apigatewayv1.DomainName, who service.Caller) error {
	kind := d.GetEndpointConfiguration().GetTypes().GetValues()[0]
	switch policy := d.GetSecurityPolicy(); {
	case kind == typePrivate && policy != tls12:
		return apierr.BadRequest("Invalid security policy specified: PRIVATE domain names have %s", tls12)
	case policy != tls10 && policy != tls12 && !strings.HasPrefix(policy, ownSecurityPolicy):
		return apierr.BadRequest("Invalid security policy specified")
	case kind == typeEdge && routingrule.ModeOf(d).UsesRules():
		return apierr.BadRequest("Only REGIONAL and PRIVATE domain names can use routing rules.")
	case d.GetEndpointAccessMode() == accessStrict:
		return apierr.Unsupported("Postern does not implement the endpointAccessMode STRICT of domain names")
	case kind == typePrivate && d.GetEndpointConfiguration().GetIpAddressType() == ipv4:
		return apierr.BadRequest("Only dualstack ipAddressType is supported for Private domain names.")
	}
	return checkCertificateARNs(d, who, kind)
}

func checkDomainLimit(v *state.View, who service.Caller, private bool) error {
	n, limit := 0, maxPublicDomainNames
	if private {
		limit = maxPrivateDomainNames
	}
	for _, r := range ownedBy(v, who, statev1.Type_TYPE_DOMAIN_NAME, "") {
		if (r.GetDomainName().GetDomain().DomainNameId != nil) == private {
			n++
		}
	}
	if n >= limit {
		return apierr.Limit("Maximum number of domain names is %d", limit)
	}
	return nil
}

func (s *server) GetDomainName(ctx context.Context, req *apigatewayv1.GetDomainNameRequest) (*apigatewayv1.DomainName, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	d, err := findDomain(v, service.CallerOf(ctx), req.GetDomainName(), req.GetDomainNameId())
	if err != nil {
		return nil, err
	}
	return withARN(d.DomainName, d.record.GetKey().GetRegion()), nil
}

// GetDomainNames lists the caller's domain names, or the private domain names of other accounts with which
// the caller may associate endpoints.
func (s *server) GetDomainNames(
	ctx context.Context, req *apigatewayv1.GetDomainNamesRequest,
) (*apigatewayv1.GetDomainNamesResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	who := service.CallerOf(ctx)
	records := ownedBy(v, who, statev1.Type_TYPE_DOMAIN_NAME, "")
	if req.GetResourceOwner() == otherAccounts {
		records = sharedDomains(v, who)
	}
	page, next, err := valuePage(records, byCreation, func(r *statev1.Record) *apigatewayv1.DomainName {
		d := r.GetDomainName().GetDomain()
		if r.GetKey().GetAccount() != who.Account {
			// Hide the domain name's resource policy, management policy and tags from other accounts.
			d = proto.CloneOf(d)
			d.Policy = nil
			d.ManagementPolicy = nil
			d.Tags = nil
		}
		return withARN(d, who.Region)
	}, req.Limit, req.Position)
	return &apigatewayv1.GetDomainNamesResponse{Item: page, Position: next}, err
}

func (s *server) DeleteDomainName(ctx context.Context, req *apigatewayv1.DeleteDomainNameRequest) (*apigatewayv1.Empty, error) {
	return service.Change(ctx, s.cfg, req, inDomain(req, func(
		d *domainName, who service.Caller,
	) (*service.Decision[*apigatewayv1.Empty], error) {
		id := d.record.GetKey().GetId()
		// As on AWS, the name's access associations remain until their owners delete them.
		txn := service.DeleteTxn(d.record)
		for _, r := range d.mappings(who) {
			txn.Deletes = append(txn.Deletes, r.Key)
		}
		if rules := d.view.Get(routing.RulesKey(d.record.GetKey())); rules != nil {
			txn.Deletes = append(txn.Deletes, rules.GetKey())
		}
		if d.DomainNameId == nil {
			txn.Deletes = append(txn.Deletes, reservation(who.Region, id).Proto())
		}
		txn.Puts = append(txn.Puts, s.changes.OfDomain(d.view, d.DomainName, nil, state.KeyOf(d.record.Key))...)
		return service.NewDecision(txn, &apigatewayv1.Empty{}), nil
	}))
}

// HasDomainName reports whether any account has a custom domain name.
func HasDomainName(v *state.View, name string) bool {
	if strings.Contains(name, "+") {
		return false
	}
	if v.Find(statev1.Type_TYPE_DOMAIN_NAME, "", name) != nil {
		return true
	}
	for range v.FindPrefix(statev1.Type_TYPE_DOMAIN_NAME, "", name+"+") {
		return true
	}
	return false
}
