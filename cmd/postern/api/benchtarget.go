package api

import (
	"context"
	"net/netip"
	"slices"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/evidence"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// benchTarget is the stage or URL that `postern api bench` puts under load.
type benchTarget struct {
	client *traffic.Client
	// addresses lists the addresses that must accept connections, as HOST:PORT.
	addresses []string
	// found holds what is known before the load, such as the parts of a real client's path that the requests bypass.
	found evidence.Result
	// canaryPercent is the share of the requests that go to the stage's canary.
	canaryPercent float64
	// chosenEndpoint is true if the user has named the endpoint, whatever the API's name resolves to.
	chosenEndpoint bool
}

// stageTarget returns the target for a stage. Requests to a stage bypass DNS, so for a private API it compares the
// endpoint's addresses with those that a real client gets for the API's name.
func stageTarget(ctx context.Context, conn grpc.ClientConnInterface, r *reach, chosenEndpoint bool) *benchTarget {
	target := &benchTarget{client: r.edges, addresses: slices.Clone(r.edges.Addresses()), chosenEndpoint: chosenEndpoint}
	host := r.edges.Request().Host
	switch answer := r.explainRequest(ctx, adminv1.NewAdminClient(conn), &target.found); {
	case r.through == "":
		target.found.AddLimit("The name %s was not resolved, because requests went directly to the edges.", host)
	case answer == nil:
		// Any of the endpoint's addresses may be in use.
		target.addresses = append(target.addresses, r.unserved...)
	default:
		target.compareName(host, addressesOf(answer, 443), r)
	}
	return target
}

// compareName records where the addresses of the API's name differ from the addresses that get the load.
func (t *benchTarget) compareName(name string, resolved []netip.AddrPort, r *reach) {
	if len(resolved) == 0 {
		t.found.Exclude("The name %s does not resolve in %s, so clients that use it fail. Requests went directly to %s.",
			name, r.client.VPC, r.through)
	}
	for _, address := range resolved {
		const elsewhere = "The name %s resolves to %s, which is not an address of %s and got no request."
		switch {
		case slices.Contains(r.unserved, address.String()):
			t.addresses = append(t.addresses, address.String())
		case slices.Contains(t.addresses, address.String()):
		case t.chosenEndpoint:
			t.found.Exclude(elsewhere, name, address.Addr(), r.through)
		default:
			t.found.AddDoubt("other-address", elsewhere+" Pass the URL, or name the endpoint with --endpoint.", name, address.Addr(), r.through)
		}
	}
	for _, address := range r.unserved {
		if !slices.Contains(t.addresses, address) {
			t.found.Exclude("The address %s of %s was not checked, because no edge serves its availability zone.", address, r.through)
		}
	}
}

// describeStage records the settings of the stage that serves the requests. They are nil if the stage is unknown.
func (t *benchTarget) describeStage(stage *stageSettings) {
	if stage == nil {
		t.found.AddLimit("The URL's stage is unknown, so a short run can miss a canary.")
		return
	}
	t.canaryPercent = stage.canaryPercent
}

func excludeAll(result *evidence.Result, sentences []string) {
	for _, sentence := range sentences {
		result.Exclude("%s", sentence)
	}
}
