package cli

import (
	"context"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/internal/freeport"
)

// named is a node that answers with its name.
type named struct {
	adminv1.UnimplementedAdminServer
	name string
}

func (n named) Status(context.Context, *adminv1.StatusRequest) (*adminv1.StatusResponse, error) {
	return &adminv1.StatusResponse{Leader: n.name}, nil
}

// TestSeveralURLs checks which node commands use: the first node that has contact with the leader or, if
// there is none, the first node that responds.
func TestSeveralURLs(t *testing.T) {
	node := func(name string, contact healthv1.HealthCheckResponse_ServingStatus) string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s, h := grpc.NewServer(), health.NewServer()
		h.SetServingStatus(adminv1.Admin_ServiceDesc.ServiceName, contact)
		healthv1.RegisterHealthServer(s, h)
		adminv1.RegisterAdminServer(s, named{name: name})
		go func() { _ = s.Serve(ln) }()
		t.Cleanup(s.Stop)
		return "http://" + ln.Addr().String()
	}
	dead := "http://" + freeport.Closed
	alone := node("alone", healthv1.HealthCheckResponse_NOT_SERVING)
	good := node("good", healthv1.HealthCheckResponse_SERVING)
	for want, urls := range map[string][]string{
		"good":  {dead, alone, good},
		"alone": {dead, alone},
	} {
		f := &Client{API: urls}
		client, closeConn, err := f.Admin()
		if err != nil {
			t.Fatal(err)
		}
		answer, err := client.Status(t.Context(), &adminv1.StatusRequest{})
		if err != nil || answer.GetLeader() != want {
			t.Errorf("%s of %s: %q, %v", want, strings.Join(urls, ","), answer.GetLeader(), err)
		}
		closeConn()
	}
}

// TestNoURL checks that an empty AWS_ENDPOINT_URL is reported as a user error, even if the CA is fetched
// before the cluster is called.
func TestNoURL(t *testing.T) {
	f := &Client{}
	if _, err := f.FetchCA(t.Context()); err == nil || !strings.Contains(err.Error(), "--api: must not be empty") {
		t.Errorf("fetch the CA without a URL: %v", err)
	}
}
