package policyedge

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/internal/aws/organization"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// lab is a temporary cluster with one edge, and the resources that were created in it.
type lab struct {
	subjects     []*subject
	calls        []*call
	endpointType string

	// address is the edge's address, and roots contains the CA of its certificates.
	address string
	roots   *x509.CertPool
	conn    *grpc.ClientConn
	admin   adminv1.AdminClient
	gateway apigatewayv1.ApiGatewayClient
	stop    func() error

	stages []stage
	// vpcOwners maps a VPC's ID to its account, and organizations maps a caller's account to its organization.
	vpcOwners     map[string]string
	organizations map[string]organization.Path
	// userKeys maps a user's ARN and tags to the user's access key.
	userKeys map[string]aws.Credentials
}

type stage struct{ region, account, api, name string }

func startLab(subjects []*subject, sample []*call, endpointType string) (*lab, error) {
	cluster, err := local.New(local.Config{
		DefaultProfile: "instant",
		DrainTimeout:   time.Second,
		TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
	})
	if err != nil {
		return nil, err
	}
	running, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- cluster.Run(running) }()
	l := &lab{
		subjects:      subjects,
		calls:         sample,
		endpointType:  endpointType,
		address:       cluster.Addresses().Public,
		roots:         x509.NewCertPool(),
		vpcOwners:     map[string]string{},
		organizations: map[string]organization.Path{},
		userKeys:      map[string]aws.Credentials{},
		stop: func() error {
			cancel()
			return <-ended
		},
	}
	select {
	case <-cluster.Ready():
	case err := <-ended:
		cancel()
		return nil, err
	}
	ca, err := os.ReadFile(cluster.Addresses().CA)
	if err != nil {
		return nil, errors.Join(err, l.stop())
	}
	l.roots.AppendCertsFromPEM(ca)
	l.conn, err = channel.ToCluster("passthrough:///"+cluster.Addresses().API, insecure.NewCredentials())
	if err != nil {
		return nil, errors.Join(err, l.stop())
	}
	l.admin = adminv1.NewAdminClient(l.conn)
	l.gateway = apigatewayv1.NewApiGatewayClient(l.conn)
	return l, nil
}

// close stops the cluster and removes its data.
func (l *lab) close() error {
	for _, c := range l.calls {
		if c.client != nil {
			c.client.Close()
		}
	}
	return errors.Join(l.conn.Close(), l.stop())
}

func asAccount(ctx context.Context, account, region string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "x-postern-account", account, "x-postern-region", region)
}

// explain describes a failed operation with the cluster's message.
func explain(operation string, err error) error {
	return fmt.Errorf("cannot %s: %s", operation, status.Convert(err).Message())
}

// createStage creates a stage's API unless it exists, and includes the stage in all later deployments.
func (l *lab) createStage(ctx context.Context, s stage) error {
	if slices.Contains(l.stages, s) {
		return nil
	}
	if slices.ContainsFunc(l.stages, func(other stage) bool { return other.api == s.api && other.region != s.region }) {
		return fmt.Errorf("an earlier request has the API %s in another region", s.api)
	}
	ctx = asAccount(ctx, s.account, s.region)
	if _, err := l.gateway.GetRestApi(ctx, &apigatewayv1.GetRestApiRequest{RestApiId: s.api}); err != nil {
		types := &awsv1.StringList{Values: []string{l.endpointType}}
		_, err := l.gateway.CreateRestApi(ctx, &apigatewayv1.CreateRestApiRequest{
			Name:                  new("bench"),
			EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: types},
			Tags:                  &awsv1.StringMap{Entries: map[string]string{"_custom_id_": s.api}},
		})
		if err != nil {
			return explain("create the API "+s.api, err)
		}
	}
	l.stages = append(l.stages, s)
	return nil
}

// definitionFormat is an API that answers every method and path with resourceFormat, whose argument is the type of
// authorization.
const (
	definitionFormat = `{"openapi": "3.0.1", "info": {"title": "bench", "version": "1"},
  "paths": {"/": %[1]s, "/{proxy+}": %[1]s}}`
	resourceFormat = `{"x-amazon-apigateway-any-method": {
  "x-amazon-apigateway-auth": {"type": %q},
  "responses": {"200": {"description": "OK"}},
  "x-amazon-apigateway-integration": {"type": "mock", "responses": {"default": {"statusCode": "200"}},
    "requestTemplates": {"application/json": "{\"statusCode\": 200}"}}}}`
)

// deploy gives all stages a policy, and waits until the edge has it.
func (l *lab) deploy(ctx context.Context, p *subject, signed bool) error {
	authorization := "NONE"
	if signed {
		authorization = "AWS_IAM"
	}
	definition := fmt.Appendf(nil, definitionFormat, fmt.Sprintf(resourceFormat, authorization))
	for _, s := range l.stages {
		if err := l.deployStage(ctx, s, definition, string(p.program.Document().Text())); err != nil {
			return explain("deploy "+p.name, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	last, err := progress.Await(ctx, l.admin, &adminv1.WaitRequest{})
	if last.GetReached() {
		return nil
	}
	err = cmp.Or(err, fmt.Errorf("the edge refused it: %v", last.GetBlocking()))
	return explain("deploy "+p.name, err)
}

func (l *lab) deployStage(ctx context.Context, s stage, definition []byte, document string) error {
	ctx = asAccount(ctx, s.account, s.region)
	_, err := l.gateway.PutRestApi(ctx, &apigatewayv1.PutRestApiRequest{RestApiId: s.api, Mode: new("overwrite"), Body: definition})
	if err != nil {
		return err
	}
	var header metadata.MD
	_, err = l.gateway.UpdateRestApi(ctx, &apigatewayv1.UpdateRestApiRequest{
		RestApiId:       s.api,
		PatchOperations: []*awsv1.PatchOperation{{Op: new("replace"), Path: new("/policy"), Value: &document}},
	}, grpc.Header(&header))
	if err != nil {
		// AWS's message for an invalid policy gives no reason, but the warnings do.
		reasons := append([]string{status.Convert(err).Message()}, header.Get(envelope.Warning)...)
		return errors.New(strings.Join(reasons, " "))
	}
	_, err = l.gateway.CreateDeployment(ctx, &apigatewayv1.CreateDeploymentRequest{RestApiId: s.api, StageName: &s.name})
	return err
}
