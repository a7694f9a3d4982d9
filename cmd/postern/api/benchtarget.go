package api

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/traffic"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// benchTarget is the stage or URL that `postern api bench` puts under load.
type benchTarget struct {
	client *traffic.Client
	// addresses lists the addresses that must accept connections, as HOST:PORT.
	addresses []string
	// notCovered lists the parts of a real client's path that the requests bypass.
	notCovered []string
	// canaryPercent is the share of the requests that go to the stage's canary.
	canaryPercent float64
	// changingName is the host name of a URL if a change of its addresses is still propagating.
	changingName string
}

// stageTarget returns the target for a stage. Requests to a stage bypass DNS, so for a private API it compares the
// endpoint's addresses with those that a real client gets for the API's name.
func stageTarget(ctx context.Context, conn grpc.ClientConnInterface, r *reach) *benchTarget {
	target := &benchTarget{client: r.edges, addresses: slices.Clone(r.edges.Addresses())}
	request := r.edges.Request()
	if r.through == "" {
		target.exclude("The name %s was not resolved, because requests went directly to the edges.", request.Host)
		return target
	}
	question := &adminv1.ExplainConnectionRequest{
		Client:        r.client.VPC,
		SourceAddress: r.client.RealSource(),
		Target:        "https://" + request.Host + request.Path,
		Method:        request.Method,
	}
	answer, err := adminv1.NewAdminClient(conn).ExplainConnection(ctx, question)
	if err != nil {
		// A stage does not require the permission to explain connections. Any of the endpoint's addresses may be in use.
		target.addresses = append(target.addresses, r.unserved...)
		target.exclude("The name %s was not resolved, because requests went directly to %s.", request.Host, r.through)
		return target
	}
	target.compareName(request.Host, addressesOf(answer, 443), r)
	return target
}

// compareName records where the addresses of the API's name differ from the addresses that get the load.
func (t *benchTarget) compareName(name string, resolved []netip.AddrPort, r *reach) {
	if len(resolved) == 0 {
		t.exclude("The name %s does not resolve in %s, so clients that use it fail. Requests went directly to %s.",
			name, r.client.VPC, r.through)
	}
	for _, address := range resolved {
		if slices.Contains(r.unserved, address.String()) {
			t.addresses = append(t.addresses, address.String())
		} else if !slices.Contains(t.addresses, address.String()) {
			t.exclude("The name %s resolves to %s, which is not an address of %s and got no request.", name, address.Addr(), r.through)
		}
	}
	for _, address := range r.unserved {
		if !slices.Contains(t.addresses, address) {
			t.exclude("The address %s of %s was not checked, because no edge serves its availability zone.", address, r.through)
		}
	}
}

// describeStage records the settings of the stage that serves the requests. They are nil if the stage is unknown.
func (t *benchTarget) describeStage(stage *stageSettings) {
	if stage == nil {
		t.exclude("The URL's stage is unknown. A cache can hide a failing backend, and a short run can miss a canary.")
		return
	}
	if stage.cached {
		t.exclude("The stage has a cache, which can hide a slow or failing backend.")
	}
	t.canaryPercent = stage.canaryPercent
}

func (t *benchTarget) exclude(format string, args ...any) {
	t.notCovered = append(t.notCovered, fmt.Sprintf(format, args...))
}
