package policy

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/posternhq/postern/posterntest"
)

const (
	region      = "us-west-2"
	account     = "123456789012"
	domainName  = "api.shop.example"
	emptySHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

// site is a real cluster with an API, an endpoint, a private domain name and a user.
type site struct {
	t       *testing.T
	cluster *posterntest.Cluster
	gateway *apigateway.Client
	network *ec2.Client
	users   *iam.Client

	vpc, endpoint, endpointHost string
	api, domainID               string
	key                         aws.Credentials
	endpointType                string
	isMapped                    bool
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
	s.network = ec2.NewFromConfig(config)
	s.users = iam.NewFromConfig(config)

	subnet := must(s.network.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{})).Subnets[0]
	s.vpc = *subnet.VpcId
	endpoint := must(s.network.CreateVpcEndpoint(ctx, &ec2.CreateVpcEndpointInput{
		VpcId:           subnet.VpcId,
		VpcEndpointType: ec2types.VpcEndpointTypeInterface,
		ServiceName:     new("com.amazonaws." + region + ".execute-api"),
		SubnetIds:       []string{*subnet.SubnetId},
	})).VpcEndpoint
	s.endpoint = *endpoint.VpcEndpointId
	s.endpointHost = *endpoint.DnsEntries[0].DnsName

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

	must(s.users.CreateUser(ctx, &iam.CreateUserInput{UserName: new("bob")}))
	key := must(s.users.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: new("bob")})).AccessKey
	s.key = aws.Credentials{AccessKeyID: *key.AccessKeyId, SecretAccessKey: *key.SecretAccessKey}

	s.deploy(openProject())
	return s
}

// control sends a request to the control plane, and returns the body of the response.
func (s *site) control(r *http.Request, service string) []byte {
	key := aws.Credentials{AccessKeyID: account, SecretAccessKey: "secret"}
	if err := signer.NewSigner().SignHTTP(r.Context(), key, r, emptySHA256, service, region, time.Now()); err != nil {
		s.t.Fatal(err)
	}
	response := must(http.DefaultClient.Do(r))
	defer response.Body.Close()
	return must(io.ReadAll(response.Body))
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
	definition := []byte(p.definition(nil))
	must(s.gateway.PutRestApi(ctx, &apigateway.PutRestApiInput{RestApiId: &s.api, Mode: types.PutModeOverwrite, Body: definition}))
	patch := []types.PatchOperation{replace("/disableExecuteApiEndpoint", fmt.Sprint(p.isDisabled))}
	if p.endpointType != s.endpointType {
		// A mapping prevents the change of the type.
		s.setMapped(false)
		patch = append(patch, replace("/endpointConfiguration/types/"+s.endpointType, p.endpointType))
		s.endpointType = p.endpointType
	}
	must(s.gateway.UpdateRestApi(ctx, &apigateway.UpdateRestApiInput{RestApiId: &s.api, PatchOperations: patch}))
	must(s.gateway.CreateDeployment(ctx, &apigateway.CreateDeploymentInput{RestApiId: &s.api, StageName: new("prod")}))
	s.setMapped(p.endpointType == "PRIVATE")
	must(s.gateway.UpdateDomainName(ctx, &apigateway.UpdateDomainNameInput{
		DomainName:      new(domainName),
		DomainNameId:    &s.domainID,
		PatchOperations: []types.PatchOperation{replace("/policy", p.policy(ofDomain))},
	}))
	must(s.network.ModifyVpcEndpoint(ctx, &ec2.ModifyVpcEndpointInput{VpcEndpointId: &s.endpoint, PolicyDocument: new(p.policy(ofVPCEndpoint))}))
	must(s.users.PutUserPolicy(ctx, &iam.PutUserPolicyInput{UserName: new("bob"), PolicyName: new("own"), PolicyDocument: new(p.policy(ofUser))}))
}

// admissions calls each method by each way, anonymously and as the user, and returns for each call whether it got in.
func (s *site) admissions() (all []bool) {
	if err := s.cluster.Wait(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	host := s.api + ".execute-api." + region + ".amazonaws.com"
	for _, way := range []struct{ from, address, host, path string }{
		{s.vpc, s.endpointHost, host, "/prod/pets"},
		{s.vpc, s.endpointHost, domainName, "/pets"},
		{"internet", host, host, "/prod/pets"},
	} {
		client := s.cluster.Client(way.from)
		client.Transport.(*http.Transport).TLSClientConfig.ServerName = way.host
		for _, verb := range verbs {
			for _, isSigned := range []bool{false, true} {
				r := must(http.NewRequestWithContext(s.t.Context(), verb, "https://"+way.address+way.path, nil))
				r.Host = way.host
				all = append(all, s.isAdmitted(client, r, isSigned, way.from == "internet"))
			}
		}
		client.CloseIdleConnections()
	}
	return all
}

func (s *site) isAdmitted(client *http.Client, r *http.Request, isSigned, mayLackName bool) bool {
	if isSigned {
		if err := signer.NewSigner().SignHTTP(r.Context(), s.key, r, emptySHA256, "execute-api", region, time.Now()); err != nil {
			s.t.Fatal(err)
		}
	}
	response, err := client.Do(r)
	if err != nil && mayLackName {
		return false
	}
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	if !slices.Contains([]int{http.StatusOK, http.StatusForbidden}, response.StatusCode) {
		s.t.Fatalf("%s: got %s", r.URL, response.Status)
	}
	return response.StatusCode == http.StatusOK
}
