package policy

import (
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/cmd/postern/function"
	"github.com/posternhq/postern/posterntest"
)

const (
	region      = "us-west-2"
	account     = "123456789012"
	domainName  = "api.shop.example"
	apiKey      = "the-key-of-a-partner-0123"
	emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

// site is a real cluster with an API, two endpoints, a private domain name, a user, an API key and two authorizers' functions.
type site struct {
	t       *testing.T
	cluster *posterntest.Cluster
	gateway *apigateway.Client

	vpc, endpoint, endpointHost string
	// spareEndpoint is always associated with a private API.
	spareEndpoint string
	api, domainID string
	key           aws.Credentials
	apiKeyID      string
	endpointType  string
	isMapped      bool
	// deployments counts the calls of deploy. The count is a part of each token, so that no cached result is reused.
	deployments int
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newSite(t *testing.T) *site {
	ctx := t.Context()
	s := &site{t: t, cluster: posterntest.Start(t), endpointType: "PRIVATE"}
	config := aws.Config{
		Region:       region,
		BaseEndpoint: &s.cluster.URL,
		Credentials:  credentials.NewStaticCredentialsProvider(account, "secret", ""),
	}
	s.gateway = apigateway.NewFromConfig(config)

	var subnet struct {
		VPC []string `xml:"subnetSet>item>vpcId"`
		ID  []string `xml:"subnetSet>item>subnetId"`
	}
	s.query("ec2", "DescribeSubnets", &subnet)
	s.vpc = subnet.VPC[0]
	s.endpoint, s.endpointHost = s.createEndpoint(subnet.ID[0])
	s.spareEndpoint, _ = s.createEndpoint(subnet.ID[0])

	private := &types.EndpointConfiguration{Types: []types.EndpointType{types.EndpointTypePrivate}}
	s.api = *must(s.gateway.CreateRestApi(ctx, &apigateway.CreateRestApiInput{Name: new("shop"), EndpointConfiguration: private})).Id
	domain := must(s.gateway.CreateDomainName(ctx, &apigateway.CreateDomainNameInput{
		DomainName:            new(domainName),
		EndpointConfiguration: private,
		CertificateArn:        s.requestCertificate(),
	}))
	s.domainID = *domain.DomainNameId
	must(s.gateway.CreateDomainNameAccessAssociation(ctx, &apigateway.CreateDomainNameAccessAssociationInput{
		DomainNameArn:               domain.DomainNameArn,
		AccessAssociationSourceType: types.AccessAssociationSourceTypeVpce,
		AccessAssociationSource:     &s.endpoint,
	}))

	var key struct {
		ID     string `xml:"CreateAccessKeyResult>AccessKey>AccessKeyId"`
		Secret string `xml:"CreateAccessKeyResult>AccessKey>SecretAccessKey"`
	}
	s.query("iam", "CreateUser", new(struct{}), "UserName", "bob")
	s.query("iam", "CreateAccessKey", &key, "UserName", "bob")
	s.key = aws.Credentials{AccessKeyID: key.ID, SecretAccessKey: key.Secret}

	s.serveAuthorizers()
	s.apiKeyID = *must(s.gateway.CreateApiKey(ctx, &apigateway.CreateApiKeyInput{Name: new("partner"), Value: new(apiKey)})).Id
	s.deploy(openProject())
	plan := must(s.gateway.CreateUsagePlan(ctx, &apigateway.CreateUsagePlanInput{
		Name:      new("all"),
		ApiStages: []types.ApiStage{{ApiId: &s.api, Stage: new("prod")}},
	}))
	must(s.gateway.CreateUsagePlanKey(ctx, &apigateway.CreateUsagePlanKeyInput{
		UsagePlanId: plan.Id,
		KeyId:       &s.apiKeyID,
		KeyType:     new("API_KEY"),
	}))
	return s
}

// createEndpoint creates an endpoint without private DNS, whose wildcard would hide a lost association.
func (s *site) createEndpoint(subnet string) (id, host string) {
	var endpoint struct {
		ID    string   `xml:"vpcEndpoint>vpcEndpointId"`
		Hosts []string `xml:"vpcEndpoint>dnsEntrySet>item>dnsName"`
	}
	s.query("ec2", "CreateVpcEndpoint", &endpoint, "VpcId", s.vpc, "SubnetId.1", subnet, "VpcEndpointType", "Interface",
		"ServiceName", "com.amazonaws."+region+".execute-api", "PrivateDnsEnabled", "false")
	return endpoint.ID, endpoint.Hosts[0]
}

// serveAuthorizers registers the functions Allow and Deny, whose policies have that effect on the requested resource, and deny all others.
func (s *site) serveAuthorizers() {
	for _, effect := range []string{"Allow", "Deny"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var event struct{ MethodArn string }
			if err := json.NewDecoder(r.Body).Decode(&event); err != nil {
				s.t.Error(err)
			}
			policy := object{"Version": "2012-10-17", "Statement": []object{
				{"Effect": effect, "Action": "execute-api:Invoke", "Resource": event.MethodArn},
				{"Effect": "Deny", "Action": "execute-api:Invoke", "NotResource": event.MethodArn},
			}}
			must(io.WriteString(w, encode(object{"principalId": "bob", "policyDocument": policy})))
		}))
		s.t.Cleanup(server.Close)
		var out strings.Builder
		args := []string{"function", "set", effect, server.URL, "--api", s.cluster.URL}
		if cli.Run(s.t.Context(), &struct{ Function function.Commands }{}, args, &out, &out) != 0 {
			s.t.Fatal(&out)
		}
	}
}

// query calls an operation of EC2 or IAM with pairs of names and values. AWS's clients for these services take minutes to compile.
func (s *site) query(service, action string, result any, parameters ...string) {
	values := url.Values{"Action": {action}, "Version": {map[string]string{"ec2": "2016-11-15", "iam": "2010-05-08"}[service]}}
	for pair := range slices.Chunk(parameters, 2) {
		values.Set(pair[0], pair[1])
	}
	r := must(http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.cluster.URL, strings.NewReader(values.Encode())))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if err := xml.Unmarshal(s.control(r, service), result); err != nil {
		s.t.Fatal(err)
	}
}

// control sends a request to the control plane, and returns the body of the response.
func (s *site) control(r *http.Request, service string) []byte {
	key := aws.Credentials{AccessKeyID: account, SecretAccessKey: "secret"}
	if err := signer.NewSigner().SignHTTP(r.Context(), key, r, emptySHA256, service, region, time.Now()); err != nil {
		s.t.Fatal(err)
	}
	response := must(http.DefaultClient.Do(r))
	defer response.Body.Close()
	body := must(io.ReadAll(response.Body))
	if response.StatusCode != http.StatusOK {
		s.t.Fatalf("%s: got %s: %s", service, response.Status, body)
	}
	return body
}

// get returns a resource of API Gateway as the AWS CLI prints it.
func (s *site) get(path string) string {
	return string(s.control(must(http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.cluster.URL+path, nil)), "apigateway"))
}

func (s *site) requestCertificate() *string {
	body := strings.NewReader(`{"DomainName": "` + domainName + `"}`)
	r := must(http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.cluster.URL, body))
	r.Header.Set("X-Amz-Target", "CertificateManager.RequestCertificate")
	r.Header.Set("Content-Type", "application/x-amz-json-1.1")
	var certificate struct{ CertificateArn *string }
	if err := json.Unmarshal(s.control(r, "acm"), &certificate); err != nil {
		s.t.Fatal(err)
	}
	return certificate.CertificateArn
}

func replace(path, value string) types.PatchOperation {
	return types.PatchOperation{Op: types.OpReplace, Path: &path, Value: &value}
}

// setMapped maps the domain name to the API, or removes that mapping.
func (s *site) setMapped(isMapped bool) {
	switch {
	case isMapped == s.isMapped:
	case isMapped:
		must(s.gateway.CreateBasePathMapping(s.t.Context(), &apigateway.CreateBasePathMappingInput{
			DomainName:   new(domainName),
			DomainNameId: &s.domainID,
			RestApiId:    &s.api,
			Stage:        new("prod"),
		}))
	default:
		must(s.gateway.DeleteBasePathMapping(s.t.Context(), &apigateway.DeleteBasePathMappingInput{
			DomainName:   new(domainName),
			DomainNameId: &s.domainID,
			BasePath:     new("(none)"),
		}))
	}
	s.isMapped = isMapped
}

// deploy makes the cluster serve a project.
func (s *site) deploy(p project) {
	ctx := s.t.Context()
	s.deployments++
	definition := []byte(encode(p.definition(nil)))
	must(s.gateway.PutRestApi(ctx, &apigateway.PutRestApiInput{RestApiId: &s.api, Mode: types.PutModeOverwrite, Body: definition}))
	patch := []types.PatchOperation{replace("/disableExecuteApiEndpoint", fmt.Sprint(p.isDisabled))}
	if p.endpointType != s.endpointType {
		// A mapping prevents the change of the type.
		s.setMapped(false)
		s.associate(nil)
		patch = append(patch, replace("/endpointConfiguration/types/"+s.endpointType, p.endpointType))
		s.endpointType = p.endpointType
	}
	must(s.gateway.UpdateRestApi(ctx, &apigateway.UpdateRestApiInput{RestApiId: &s.api, PatchOperations: patch}))
	s.associate(p.endpoints(s))
	must(s.gateway.UpdateApiKey(ctx, &apigateway.UpdateApiKeyInput{
		ApiKey:          &s.apiKeyID,
		PatchOperations: []types.PatchOperation{replace("/enabled", fmt.Sprint(!p.lacksKey))},
	}))
	must(s.gateway.CreateDeployment(ctx, &apigateway.CreateDeploymentInput{RestApiId: &s.api, StageName: new("prod")}))
	s.setMapped(p.endpointType == "PRIVATE")
	must(s.gateway.UpdateDomainName(ctx, &apigateway.UpdateDomainNameInput{
		DomainName:      new(domainName),
		DomainNameId:    &s.domainID,
		PatchOperations: []types.PatchOperation{replace("/policy", p.policy(ofDomain))},
	}))
	s.query("ec2", "ModifyVpcEndpoint", new(struct{}), "VpcEndpointId", s.endpoint, "PolicyDocument", p.policy(ofVPCEndpoint))
	s.query("iam", "PutUserPolicy", new(struct{}), "UserName", "bob", "PolicyName", "own", "PolicyDocument", p.policy(ofUser))
}

// associate leaves the API associated with exactly the given endpoints.
func (s *site) associate(endpoints []string) {
	current := must(s.gateway.GetRestApi(s.t.Context(), &apigateway.GetRestApiInput{RestApiId: &s.api})).EndpointConfiguration.VpcEndpointIds
	for _, id := range []string{s.endpoint, s.spareEndpoint} {
		change := types.PatchOperation{Op: types.OpRemove, Path: new("/endpointConfiguration/vpcEndpointIds"), Value: &id}
		if slices.Contains(endpoints, id) {
			change.Op = types.OpAdd
		}
		if slices.Contains(endpoints, id) != slices.Contains(current, id) {
			patch := []types.PatchOperation{change}
			must(s.gateway.UpdateRestApi(s.t.Context(), &apigateway.UpdateRestApiInput{RestApiId: &s.api, PatchOperations: patch}))
		}
	}
}

// admissions calls each method by each way and as each kind of caller, and returns for each call whether it got in.
func (s *site) admissions() (all []bool) {
	if err := s.cluster.Wait(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	// Resolvers must forget the names of earlier associations.
	if err := s.cluster.AdvanceDNS(s.t.Context(), time.Hour); err != nil {
		s.t.Fatal(err)
	}
	suffix := ".execute-api." + region + ".amazonaws.com"
	host, alias := s.api+suffix, s.api+"-"+s.endpoint+suffix
	for _, way := range []struct{ from, address, host, path string }{
		{s.vpc, s.endpointHost, host, "/prod/pets/"},
		{s.vpc, s.endpointHost, domainName, "/pets/"},
		{s.vpc, alias, alias, "/prod/pets/"},
		{"internet", host, host, "/prod/pets/"},
	} {
		client := s.cluster.Client(way.from)
		client.Transport.(*http.Transport).TLSClientConfig.ServerName = way.host
		for _, verb := range verbs {
			// The second call with the token asks for another pet, which a cached result does not allow.
			for pet, caller := range []string{"anonymous", "user", "key", "token", "token"} {
				r := must(http.NewRequestWithContext(s.t.Context(), verb, fmt.Sprint("https://", way.address, way.path, pet), nil))
				r.Host = way.host
				s.identify(r, caller)
				all = append(all, s.isAdmitted(client, r, way.address != s.endpointHost))
			}
		}
		client.CloseIdleConnections()
	}
	return all
}

func (s *site) identify(r *http.Request, caller string) {
	switch caller {
	case "user":
		if err := signer.NewSigner().SignHTTP(r.Context(), s.key, r, emptySHA256, "execute-api", region, time.Now()); err != nil {
			s.t.Fatal(err)
		}
	case "key":
		r.Header.Set("X-Api-Key", apiKey)
	case "token":
		r.Header.Set("X-Token", fmt.Sprint(s.deployments))
	}
}

func (s *site) isAdmitted(client *http.Client, r *http.Request, mayLackName bool) bool {
	response, err := client.Do(r)
	if err != nil && mayLackName {
		return false
	}
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	body := must(io.ReadAll(response.Body))
	if !slices.Contains([]int{http.StatusOK, http.StatusUnauthorized, http.StatusForbidden}, response.StatusCode) {
		s.t.Fatalf("%s: got %s: %s", r.URL, response.Status, body)
	}
	return response.StatusCode == http.StatusOK
}
