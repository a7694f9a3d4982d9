package application

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/experiment"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// twoCallersAdmin is a cluster on which 10.1.1.4 and 10.1.2.4 have each sent the same request.
type twoCallersAdmin struct{ serverAdmin }

const sharedURL = "https://shop.example/orders"

func (twoCallersAdmin) ReadRequests(
	context.Context, *adminv1.ReadRequestsRequest, ...grpc.CallOption,
) (*adminv1.ReadRequestsResponse, error) {
	return &adminv1.ReadRequestsResponse{Requests: []*adminv1.ServedRequest{
		{Method: "GET", Url: sharedURL, SourceAddress: "10.1.1.4", Succeeded: true},
		{Method: "GET", Url: sharedURL, SourceAddress: "10.1.2.4", Succeeded: true},
	}}, nil
}

func TestRequestOfACallerThatIsReportedLater(t *testing.T) {
	admin := twoCallersAdmin{serverAdmin{hop: &adminv1.Hop{}}}
	for _, source := range []string{"10.1.1.4", "10.1.2.4"} {
		admin.flows = append(admin.flows, &adminv1.Flow{
			Kind: adminv1.FlowKind_FLOW_KIND_CONNECTION, Client: source, SourceAddress: source, Name: "shop.example", Port: 443,
		})
	}
	a := &Application{cfg: Config{Admin: admin, Client: experiment.Client{URL: sharedURL}}}
	a.session = a.successor(nil)
	a.source = "10.1.1.4"
	if err := a.readServed(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := a.traceCalls(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(a.calls.calls) != 2 {
		t.Fatalf("got %d calls, want one of each caller", len(a.calls.calls))
	}
	if own, other := a.calls.calls[0], a.calls.calls[1]; len(own.routes) != 0 || len(other.routes) != 1 {
		t.Errorf("the client's call has the routes %v and the other call has %v, want only the other to have one", own.routes, other.routes)
	}
}
