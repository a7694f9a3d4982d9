package apigateway

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func domainRequest(name, kind string) *apigatewayv1.CreateDomainNameRequest {
	return &apigatewayv1.CreateDomainNameRequest{
		DomainName: &name, EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{kind}}},
	}
}

func (a *testAPI) domain(name, kind string) *apigatewayv1.DomainName {
	a.Helper()
	return must(a.CreateDomainName(a.ctx, domainRequest(name, kind)))(a)
}

func (a *testAPI) mapTo(domain, id, path, stage string) error {
	_, err := a.CreateBasePathMapping(a.ctx, &apigatewayv1.CreateBasePathMappingRequest{
		DomainName: domain, DomainNameId: given(&id), BasePath: &path, Stage: &stage, RestApiId: &a.id,
	})
	return err
}

// endpoint stores a VPC endpoint for API calls.
func (a *testAPI) endpoint(account, id string) {
	a.Helper()
	k := state.Key{Type: statev1.Type_TYPE_VPC_ENDPOINT, Account: account, Region: homeRegion, ID: id}
	a.cluster.Put(a.T, &statev1.Record{Key: k.Proto(), Value: &statev1.Record_VpcEndpoint{VpcEndpoint: &statev1.VpcEndpoint{
		Endpoint: &ec2v1.VpcEndpoint{VpcEndpointId: &id, ServiceName: new("com.amazonaws.us-west-2.execute-api")},
	}}})
}

// names returns the names that DNS changes have created and not removed.
func (a *testAPI) names() map[string]bool {
	names := map[string]bool{}
	records := slices.Collect(a.cluster.Store.View().All(statev1.Type_TYPE_DNS_CHANGE))
	slices.SortFunc(records, func(x, y *statev1.Record) int { return int(x.GetCreateIndex()) - int(y.GetCreateIndex()) })
	for _, r := range records {
		for _, c := range r.GetDnsChange().GetRecords() {
			delete(names, c.GetName())
			if c.After != nil {
				names[c.GetName()] = true
			}
		}
	}
	return names
}

func TestDomainNames(t *testing.T) {
	a := newTestAPI(t)
	made := a.domain("api.example.com", "REGIONAL")
	target := made.GetRegionalDomainName()
	if !strings.HasPrefix(target, "d-") || !strings.HasSuffix(target, ".execute-api.us-west-2.amazonaws.com") || made.GetRegionalHostedZoneId() != "Z2OJLYMUO9EFXC" ||
		made.GetDomainNameStatus() != "AVAILABLE" || made.GetSecurityPolicy() != "TLS_1_2" || made.DomainNameId != nil {
		t.Errorf("made %v", made)
	}
	if !a.names()[target+"."] {
		t.Errorf("%s is not in DNS: %v", target, a.names())
	}
	_, err := a.CreateDomainName(servicetest.As(a.ctx, "222222222222", homeRegion), domainRequest("api.example.com", "REGIONAL"))
	servicetest.WantError(t, err, apierr.KindInvalid, "The domain name you provided already exists.")
	got := must(a.GetDomainName(a.ctx, &apigatewayv1.GetDomainNameRequest{DomainName: "api.example.com"}))(t)
	if !proto.Equal(got, made) {
		t.Errorf("got %v", got)
	}
	list := must(a.GetDomainNames(a.ctx, &apigatewayv1.GetDomainNamesRequest{}))(t).GetItem()
	if len(list) != 1 {
		t.Errorf("listed %v", list)
	}
	if _, err := a.DeleteDomainName(a.ctx, &apigatewayv1.DeleteDomainNameRequest{DomainName: "api.example.com"}); err != nil {
		t.Fatal(err)
	}
	if a.names()[target+"."] {
		t.Errorf("%s is still in DNS", target)
	}
	a.domain("api.example.com", "REGIONAL") // the name is free again
}

func TestDomainNameRefusals(t *testing.T) {
	a := newTestAPI(t)
	type req = *apigatewayv1.CreateDomainNameRequest
	for _, c := range []struct {
		name, domain, kind string
		edit               func(req)
		message            string
	}{
		{"upper case", "API.example.com", "REGIONAL", nil, "Invalid domain name specified: it must be a DNS name in lower case, such as api.example.com"},
		{"one label", "localhost", "REGIONAL", nil, "Invalid domain name specified: it must be a DNS name in lower case, such as api.example.com"},
		{"a name of AWS", "x.execute-api.us-west-2.amazonaws.com", "REGIONAL", nil, "Invalid domain name specified: names of AWS can't be custom domain names"},
		{"private wildcard", "*.example.com", "PRIVATE", nil, "Invalid domain name specified: PRIVATE domain names can't have a wildcard"},
		{"private with old TLS", "a.example.com", "PRIVATE", func(r req) { r.SecurityPolicy = new("TLS_1_0") }, "Invalid security policy specified: PRIVATE domain names have TLS_1_2"},
		{"certificate of the other kind", "a.example.com", "REGIONAL", func(r req) { r.CertificateArn = new("arn:aws:acm:us-west-2:123456789012:certificate/1") },
			"Cannot import certificates for EDGE while REGIONAL is active."},
		{"certificate elsewhere", "a.example.com", "REGIONAL", func(r req) { r.RegionalCertificateArn = new("arn:aws:acm:eu-west-1:123456789012:certificate/1") },
			"Invalid certificate ARN: arn:aws:acm:eu-west-1:123456789012:certificate/1. Certificate must be in 'us-west-2'."},
		{"edge certificate elsewhere", "a.example.com", "EDGE", func(r req) { r.CertificateArn = new("arn:aws:acm:us-west-2:123456789012:certificate/1") },
			"Invalid certificate ARN: arn:aws:acm:us-west-2:123456789012:certificate/1. Certificate must be in 'us-east-1'."},
		{"half a certificate", "a.example.com", "REGIONAL", func(r req) { r.CertificateBody = new("x") }, "A certificate needs certificateBody and certificatePrivateKey."},
		{"policy of a public name", "a.example.com", "REGIONAL", func(r req) { r.Policy = new(servicetest.OpenToAll) }, "policy can only be specified for PRIVATE domain names."},
		{"bad policy", "a.example.com", "PRIVATE", func(r req) { r.Policy = new("{}") },
			"Invalid policy document. Please check the policy syntax and ensure that Principals are valid."},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := domainRequest(c.domain, c.kind)
			if c.edit != nil {
				c.edit(r)
			}
			_, err := a.CreateDomainName(a.ctx, r)
			servicetest.WantError(t, err, apierr.KindInvalid, c.message)
		})
	}
}

func TestPrivateDomainNamesOff(t *testing.T) {
	a := newTestAPI(t)
	a.cluster.Put(t, &statev1.Record{Key: state.SettingsKey().Proto(), Value: &statev1.Record_Settings{Settings: &statev1.Settings{PrivateDomainNames: "off"}}})
	_, err := a.CreateDomainName(a.ctx, domainRequest("a.example.com", "PRIVATE"))
	const message = "Private APIs cannot be associated with custom domain names: the setting private-domain-names is off"
	servicetest.WantError(t, err, apierr.KindInvalid, message)
	a.domain("b.example.com", "REGIONAL")
	if err := a.mapTo("b.example.com", "", "", ""); err != nil {
		t.Error(err)
	}
	made := must(a.CreateRestApi(a.ctx, &apigatewayv1.CreateRestApiRequest{Name: new("p"),
		EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{"PRIVATE"}}}}))(t)
	a.id = made.GetId()
	servicetest.WantError(t, a.mapTo("b.example.com", "", "p", ""), apierr.KindInvalid, message)
}

func TestPrivateDomainNameNeedsItsID(t *testing.T) {
	a := newTestAPI(t)
	a.domain("a.example.com", "PRIVATE")
	_, err := a.GetDomainName(a.ctx, &apigatewayv1.GetDomainNameRequest{DomainName: "a.example.com"})
	if err == nil || !strings.Contains(err.Error(), "needs its domainNameId") {
		t.Errorf("got %v, want a hint at the ID", err)
	}
	_, err = a.GetDomainName(a.ctx, &apigatewayv1.GetDomainNameRequest{DomainName: "a.example"})
	servicetest.WantError(t, err, apierr.KindNotFound, "Invalid domain name identifier specified")
}

func TestDomainNamePatches(t *testing.T) {
	a := newTestAPI(t)
	public, private := a.domain("a.example.com", "REGIONAL"), a.domain("a.example.com", "PRIVATE")
	patch := func(d *apigatewayv1.DomainName, list ...string) (*apigatewayv1.DomainName, error) {
		return a.UpdateDomainName(a.ctx, &apigatewayv1.UpdateDomainNameRequest{DomainName: "a.example.com", DomainNameId: d.DomainNameId, PatchOperations: ops(list...)})
	}
	after := must(patch(public, "replace /endpointConfiguration/types/0 EDGE", "replace /securityPolicy TLS_1_0"))(t)
	if !strings.HasSuffix(after.GetDistributionDomainName(), ".cloudfront.net") || after.RegionalDomainName != nil || after.GetSecurityPolicy() != "TLS_1_0" {
		t.Errorf("after %v", after)
	}
	if a.names()[public.GetRegionalDomainName()+"."] {
		t.Errorf("%s is still in DNS", public.GetRegionalDomainName())
	}
	after = must(patch(private, "replace /policy "+servicetest.OpenToAll, "replace /managementPolicy "+servicetest.OpenToAll))(t)
	if after.GetPolicy() != servicetest.OpenToAll || after.ManagementPolicy == nil {
		t.Errorf("after %v", after)
	}
	if after = must(patch(private, "remove /managementPolicy"))(t); after.ManagementPolicy != nil {
		t.Errorf("after %v", after)
	}
	for _, c := range []struct {
		of  *apigatewayv1.DomainName
		op  string
		err string
	}{
		{private, "remove /managementPolicy", "Invalid patch path /managementPolicy"},
		{private, "replace /endpointConfiguration/types/0 REGIONAL", "Cannot update endpoint from PRIVATE to REGIONAL"},
		{public, "replace /endpointConfiguration/types/0 PRIVATE", "Cannot update endpoint from EDGE to PRIVATE"},
		{public, "replace /policy {}", "policy can only be specified for PRIVATE domain names."},
		{public, "replace /domainName b.example.com", "/domainName Invalid request input"},
	} {
		_, err := patch(c.of, c.op)
		servicetest.WantError(t, err, apierr.KindInvalid, c.err)
	}
}

func TestBasePathMappings(t *testing.T) {
	a := newTestAPI(t)
	a.mock(a.root, "GET")
	a.deploy("prod")
	a.domain("a.example.com", "REGIONAL")
	for _, c := range []struct {
		path, stage string
		kind        apierr.Kind
		err         string
	}{
		{"v1/x", "prod", apierr.KindInvalid, "API Gateway V1 doesn't support the slash character (/) in base path mappings. To create a multi-level base path mapping, use API Gateway V2."},
		{"a b", "prod", apierr.KindInvalid, "A base path may contain only letters, numbers and one of $-_.+!*'(),"},
		{"v1", "test", apierr.KindInvalid, "Invalid stage identifier specified"},
	} {
		servicetest.WantError(t, a.mapTo("a.example.com", "", c.path, c.stage), c.kind, c.err)
	}
	for _, path := range []string{"", "v1"} {
		if err := a.mapTo("a.example.com", "", path, "prod"); err != nil {
			t.Fatal(err)
		}
		servicetest.WantError(t, a.mapTo("a.example.com", "", path, "prod"), apierr.KindConflict, "Base path already exists for this domain name")
	}
	list := must(a.GetBasePathMappings(a.ctx, &apigatewayv1.GetBasePathMappingsRequest{DomainName: "a.example.com"}))(t).GetItem()
	if len(list) != 2 || list[0].GetBasePath() != "(none)" || list[0].GetStage() != "prod" {
		t.Errorf("listed %v", list)
	}
	patch := func(path, op string) (*apigatewayv1.BasePathMapping, error) {
		return a.UpdateBasePathMapping(a.ctx, &apigatewayv1.UpdateBasePathMappingRequest{DomainName: "a.example.com", BasePath: path, PatchOperations: ops(op)})
	}
	_, err := patch("v1", "replace /basePath")
	servicetest.WantError(t, err, apierr.KindConflict, "Base path already exists for this domain name")
	if m := must(patch("v1", "replace /basePath v2"))(t); m.GetBasePath() != "v2" {
		t.Errorf("after %v", m)
	}
	if m := must(patch("v2", "replace /stage"))(t); m.Stage != nil {
		t.Errorf("after %v", m)
	}
	_, err = patch("v1", "replace /stage prod")
	servicetest.WantError(t, err, apierr.KindNotFound, "Invalid base path mapping identifier specified")
	removeStage := func() error {
		_, err := a.DeleteStage(a.ctx, &apigatewayv1.DeleteStageRequest{RestApiId: a.id, StageName: "prod"})
		return err
	}
	servicetest.WantError(t, removeStage(), apierr.KindInvalid,
		"Deleting stage prod failed. Please remove all base path mappings related to the stage in your domains: a.example.com")
	_, err = a.DeleteRestApi(a.ctx, &apigatewayv1.DeleteRestApiRequest{RestApiId: a.id})
	servicetest.WantError(t, err, apierr.KindInvalid,
		"Deleting RestApi "+a.id+" failed. Please remove all base path mappings related to the RestApi in your domains: a.example.com")
	for _, path := range []string{"(none)", "v2"} {
		if _, err := a.DeleteBasePathMapping(a.ctx, &apigatewayv1.DeleteBasePathMappingRequest{DomainName: "a.example.com", BasePath: path}); err != nil {
			t.Fatal(err)
		}
		if path == "(none)" { // the other one names no stage
			if err := removeStage(); err != nil {
				t.Error(err)
			}
		}
	}
	if _, err := a.DeleteRestApi(a.ctx, &apigatewayv1.DeleteRestApiRequest{RestApiId: a.id}); err != nil {
		t.Error(err)
	}
}

// A domain name cannot be changed so that it no longer serves the APIs mapped to it.
func TestPrivateAPIsAtDomainNames(t *testing.T) {
	a := newTestAPI(t)
	a.id = must(a.CreateRestApi(a.ctx, &apigatewayv1.CreateRestApiRequest{Name: new("inside"), EndpointConfiguration: private()}))(t).GetId()
	a.domain("a.example.com", "EDGE")
	const refused = "Private APIs can only be mapped to PRIVATE and REGIONAL domain names."
	servicetest.WantError(t, a.mapTo("a.example.com", "", "v1", ""), apierr.KindInvalid, refused)
	become := func(kind string) error {
		_, err := a.UpdateDomainName(a.ctx, &apigatewayv1.UpdateDomainNameRequest{DomainName: "a.example.com", PatchOperations: ops("replace /endpointConfiguration/types/0 " + kind)})
		return err
	}
	if err := become("REGIONAL"); err != nil {
		t.Fatal(err)
	}
	if err := a.mapTo("a.example.com", "", "v1", ""); err != nil {
		t.Fatal(err)
	}
	servicetest.WantError(t, become("EDGE"), apierr.KindInvalid, refused)
}

func TestTagsOfDomainNames(t *testing.T) {
	a := newTestAPI(t)
	a.domain("a.example.com", "REGIONAL")
	for _, arn := range []string{"arn:aws:apigateway:us-west-2::/domainnames/a.example.com", a.domain("a.example.com", "PRIVATE").GetDomainNameArn()} {
		if _, err := a.TagResource(a.ctx, &apigatewayv1.TagResourceRequest{ResourceArn: arn, Tags: &awsv1.StringMap{Entries: map[string]string{"a": "1"}}}); err != nil {
			t.Fatal(err)
		}
		if tags := must(a.GetTags(a.ctx, &apigatewayv1.GetTagsRequest{ResourceArn: arn}))(t).GetTags().GetEntries(); tags["a"] != "1" {
			t.Errorf("%s has %v", arn, tags)
		}
	}
}

// ownCertificateFor returns a certificate and its key in PEM.
func ownCertificateFor(t *testing.T, name string) (body, key string) {
	t.Helper()
	private := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{name}, NotAfter: time.Now().Add(time.Hour)}
	der := must(x509.CreateCertificate(rand.Reader, template, template, private.Public(), private))(t)
	encoded := must(x509.MarshalECPrivateKey(private))(t)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: encoded}))
}

func TestImportedCertificate(t *testing.T) {
	a := newTestAPI(t)
	body, key := ownCertificateFor(t, "*.example.com")
	r := domainRequest("a.example.com", "REGIONAL")
	r.CertificateBody, r.CertificatePrivateKey = &body, &key
	must(a.CreateDomainName(a.ctx, r))(t)
	block, _ := pem.Decode([]byte(key))
	for r := range a.cluster.Store.View().Records() {
		if encoded := must(proto.Marshal(r))(t); bytes.Contains(encoded, block.Bytes) || strings.Contains(string(encoded), "PRIVATE KEY") {
			t.Errorf("%v has the key", r.GetKey())
		}
	}
	r.DomainName = new("a.example.org")
	_, err := a.CreateDomainName(a.ctx, r)
	servicetest.WantError(t, err, apierr.KindInvalid, "The certificate does not cover the domain name a.example.org.")
}

func TestAccessAssociations(t *testing.T) {
	a := newTestAPI(t)
	const other = "222222222222"
	theirs := servicetest.As(a.ctx, other, homeRegion)
	a.endpoint(homeAccount, "vpce-0123456789abcdef0")
	a.endpoint(other, "vpce-0123456789abcdef1")
	d := a.domain("a.example.com", "PRIVATE")
	a.domain("b.example.com", "REGIONAL") // is never shared
	associate := func(ctx context.Context, endpoint string) (*apigatewayv1.DomainNameAccessAssociation, error) {
		return a.CreateDomainNameAccessAssociation(ctx, &apigatewayv1.CreateDomainNameAccessAssociationRequest{
			DomainNameArn: d.DomainNameArn, AccessAssociationSourceType: new("VPCE"), AccessAssociationSource: &endpoint,
		})
	}
	own := must(associate(a.ctx, "vpce-0123456789abcdef0"))(t)
	if want := "arn:aws:apigateway:us-west-2:123456789012:/domainnameaccessassociations/domainname/a.example.com+" + d.GetDomainNameId() + "/vpcesource/vpce-0123456789abcdef0"; own.GetDomainNameAccessAssociationArn() != want {
		t.Errorf("ARN %s\nwant %s", own.GetDomainNameAccessAssociationArn(), want)
	}
	_, err := associate(a.ctx, "vpce-0123456789abcdef1")
	servicetest.WantError(t, err, apierr.KindInvalid, "vpce-0123456789abcdef1 is not a valid VPC endpoint id")
	if _, err := associate(theirs, "vpce-0123456789abcdef1"); err == nil {
		t.Error("another account was admitted without a management policy")
	}
	document := `{"Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::222222222222:root"},"Action":"apigateway:CreateAccessAssociation","Resource":"` + d.GetDomainNameArn() + `"}}`
	must(a.UpdateDomainName(a.ctx, &apigatewayv1.UpdateDomainNameRequest{DomainName: "a.example.com", DomainNameId: d.DomainNameId, PatchOperations: ops("replace /managementPolicy " + document)}))(t)
	shared := must(a.GetDomainNames(theirs, &apigatewayv1.GetDomainNamesRequest{ResourceOwner: new("OTHER_ACCOUNTS")}))(t).GetItem()
	if len(shared) != 1 || shared[0].ManagementPolicy != nil {
		t.Errorf("shared %v", shared)
	}
	foreign := must(associate(theirs, "vpce-0123456789abcdef1"))(t)

	list := must(a.GetDomainNameAccessAssociations(a.ctx, &apigatewayv1.GetDomainNameAccessAssociationsRequest{ResourceOwner: new("OTHER_ACCOUNTS")}))(t).GetItem()
	if len(list) != 1 || !proto.Equal(list[0], foreign) {
		t.Errorf("listed %v", list)
	}
	remove := func(m *apigatewayv1.DomainNameAccessAssociation) error {
		_, err := a.DeleteDomainNameAccessAssociation(a.ctx, &apigatewayv1.DeleteDomainNameAccessAssociationRequest{DomainNameAccessAssociationArn: m.GetDomainNameAccessAssociationArn()})
		return err
	}
	servicetest.WantError(t, remove(foreign), apierr.KindNotFound, "This private custom domain name doesn't have any domain name access associations.")
	if err := remove(own); err != nil {
		t.Error(err)
	}
	if _, err := a.RejectDomainNameAccessAssociation(a.ctx, &apigatewayv1.RejectDomainNameAccessAssociationRequest{
		DomainNameAccessAssociationArn: foreign.GetDomainNameAccessAssociationArn(), DomainNameArn: d.GetDomainNameArn(),
	}); err != nil {
		t.Error(err)
	}
	if _, err := a.DeleteDomainName(a.ctx, &apigatewayv1.DeleteDomainNameRequest{DomainName: "a.example.com", DomainNameId: d.DomainNameId}); err != nil {
		t.Error(err)
	}
}

func TestPublicDomainNameDetails(t *testing.T) {
	a := newTestAPI(t)
	arn := a.domain("a.example.com", "REGIONAL").GetDomainNameArn()
	if arn != "arn:aws:apigateway:us-west-2::/domainnames/a.example.com" {
		t.Errorf("the ARN is %q", arn)
	}
	if err := a.mapTo("a.example.com", "", "a,b", ""); err != nil {
		t.Errorf("a base path with a comma: %v", err)
	}
	for patch, want := range map[string]string{
		"replace /securityPolicy TLS_2":     "Invalid security policy specified",
		"replace /regionalCertificateArn x": "Invalid ARN specified in the request",
	} {
		_, err := a.UpdateDomainName(a.ctx, &apigatewayv1.UpdateDomainNameRequest{DomainName: "a.example.com", PatchOperations: ops(patch)})
		servicetest.WantError(t, err, apierr.KindInvalid, want)
	}
}
