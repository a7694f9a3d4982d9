package target

import (
	"context"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/evidence"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Target is a stage or a URL to which a client has connected.
type Target struct {
	// Client holds the connections. The owner of the Target closes it.
	Client *traffic.Client
	// Addresses lists the addresses that must accept connections, as HOST:PORT.
	Addresses []string
	// Name is the HOST:PORT that new connections resolve. It is empty if they bypass DNS.
	Name string
	// Found holds what is known before the load, such as the parts of a real client's path that the requests bypass.
	Found evidence.Result
	// CanaryPercent is the share of the requests that go to the stage's canary.
	CanaryPercent float64
	// IsURL is true if the target was given as a URL, which need not lead directly to edges.
	IsURL bool

	// chosenEndpoint is true if the user has named the endpoint, whatever the API's name resolves to.
	chosenEndpoint bool
}

// OpenStage connects to an API's stage. Requests bypass DNS unless the endpoint has private DNS, so for a private API
// it compares the endpoint's addresses with those that a real client gets for the API's name.
func (c *Caller) OpenStage(ctx context.Context, api *API) (*Target, error) {
	places, err := c.listPlaces(ctx)
	if err != nil {
		return nil, err
	}
	r, err := c.Connect(ctx, api, places)
	if err != nil {
		return nil, err
	}
	target := &Target{Client: r.Edges, Addresses: slices.Clone(r.Edges.Addresses()), chosenEndpoint: c.Endpoint != ""}
	host := r.Edges.Request().Host
	if r.hasPrivateDNS && !target.chosenEndpoint && r.canResolve() {
		target.Name = r.Edges.UseName(&r.Client, 443)
	}
	switch answer := r.ExplainRequest(ctx, adminv1.NewAdminClient(c.Conn), &target.Found); {
	case r.Through == "":
		target.Found.AddLimit("The name %s was not resolved, because requests went directly to the edges.", host)
	case answer == nil:
		// Any of the endpoint's addresses may be in use.
		target.Addresses = append(target.Addresses, r.unserved...)
	default:
		target.compareName(host, addressesOf(answer, 443), r)
	}
	target.describeStage(&api.stageSettings)
	ExcludeAll(&target.Found, r.DescribeOtherEndpoints())
	ExcludeAll(&target.Found, r.Client.DescribeUncovered(target.Addresses))
	return target, nil
}

// compareName records where the addresses of the API's name differ from the addresses that get the load.
func (t *Target) compareName(name string, resolved []netip.AddrPort, r *Route) {
	if len(resolved) == 0 && t.Name == "" {
		t.Found.Exclude("The name %s does not resolve in %s, so clients that use it fail. Requests went directly to %s.",
			name, r.Client.VPC, r.Through)
	}
	for _, address := range resolved {
		const elsewhere = "The name %s resolves to %s, which is not an address of %s and got no request."
		switch {
		case slices.Contains(r.unserved, address.String()):
			t.Addresses = append(t.Addresses, address.String())
		case slices.Contains(t.Addresses, address.String()):
		case t.chosenEndpoint:
			t.Found.Exclude(elsewhere, name, address.Addr(), r.Through)
		default:
			t.Found.AddDoubt("other-address", elsewhere+" Pass the URL, or name the endpoint with --endpoint.", name, address.Addr(), r.Through)
		}
	}
	for _, address := range r.unserved {
		if !slices.Contains(t.Addresses, address) {
			t.Found.Exclude("The address %s of %s was not checked, because no edge serves its availability zone.", address, r.Through)
		}
	}
}

// describeStage records the settings of the stage that serves the requests. They are nil if the stage is unknown.
func (t *Target) describeStage(stage *stageSettings) {
	if stage == nil {
		t.Found.AddLimit("The URL's stage is unknown, so a short run can miss a canary.")
		return
	}
	t.CanaryPercent = stage.canaryPercent
}

// ExcludeAll adds sentences to the scope of a result.
func ExcludeAll(result *evidence.Result, sentences []string) {
	for _, sentence := range sentences {
		result.Exclude("%s", sentence)
	}
}
