package apigateway

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/api/constraint"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// deciding is a cluster that commits nothing, so that a benchmark measures only the cost of deciding.
type deciding struct{ *servicetest.Cluster }

func (c deciding) Propose(context.Context, *statev1.Txn) (state.Result, error) {
	return state.Result{Index: c.StaleView().Index() + 1}, nil
}

// BenchmarkDecide measures the leader's work for a forwarded write, excluding the log: the checks, the
// decision, the audit event and the stored response.
func BenchmarkDecide(b *testing.B) {
	cluster := servicetest.NewCluster()
	cfg := service.Config{Cluster: cluster, Keyring: servicetest.Keyring(b)}
	created, err := New(cfg).CreateRestApi(servicetest.As(b.Context(), "111111111111", "us-west-2"), &apigatewayv1.CreateRestApiRequest{Name: new("bench")})
	id := servicetest.Must(b, created, err).GetId()

	cfg.Cluster = deciding{cluster}
	api := New(cfg)
	const method = "/postern.apigateway.v1.ApiGateway/UpdateRestApi"
	ctx := envelope.With(b.Context(), metadata.Pairs(envelope.Account, "111111111111", envelope.Region, "us-west-2",
		envelope.Source, "127.0.0.1:40000", envelope.UserAgent, "grpc-go/1.76.0", envelope.Forwarded, "1", envelope.Invocation, "1"))
	req := &apigatewayv1.UpdateRestApiRequest{RestApiId: id, PatchOperations: []*awsv1.PatchOperation{
		{Op: new("replace"), Path: new("/description"), Value: new("some description")},
	}}
	b.ReportAllocs()
	for b.Loop() {
		if err := constraint.Validate(method, req); err != nil {
			b.Fatal(err)
		}
		if _, err := api.UpdateRestApi(grpc.NewContextWithServerTransportStream(ctx, &servicetest.Headers{Called: method}), req); err != nil {
			b.Fatal(err)
		}
	}
}
