package trace

import (
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	"github.com/posternhq/postern/internal/vpc/topology"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// followLink adds to p the hops of a request that an API's integration sends through a VPC link.
func (t *trace) followLink(p *adminv1.ConnectionPath, api *statev1.Record, run *dryRun) error {
	backend := run.result.GetBackend()
	id := backend.GetLinkId()
	link := reach.FindLink(t.view, api.GetKey().GetAccount(), api.GetKey().GetRegion(), id)
	b := reach.BalancerOf(t.view, balancing.Beside(t.view, api, backend.GetBalancerArn()))
	next, err := t.traceOfIntegration(backend)
	switch {
	case backend.GetBalancerArn() == "":
		addUnchecked(p, reach.KindLink, id, "leads to an address from the settings, which was not contacted")
		return nil
	case link == nil || b == nil || err != nil:
		addUnchecked(p, reach.KindLink, id, "the edge has a link or a load balancer that no longer exists")
		return nil
	case backend.GetIncomplete():
		addUnchecked(p, hopkind.Integration, "", "the request to the backend depends on data that a dry run lacks, such as the body")
	}
	t.doubtBalancersOwnName(next, b, backend)
	// An edge picks a random leg, and tries another leg only if the connection is refused.
	legs := b.FromLink(link, next.target.port)
	isRefused := func(leg reach.Leg) bool { return leg.Refused }
	if accepted := slices.DeleteFunc(slices.Clone(legs), isRefused); len(accepted) > 0 {
		legs = accepted
	} else {
		legs = legs[:1]
	}
	var choices []string
	for _, leg := range legs {
		choices = append(choices, "through the link to "+leg.To.Address().String())
	}
	return t.branch(p, choices, func(i int, p *adminv1.ConnectionPath) error {
		known := len(t.response.GetPaths())
		t.survey.addConnection(reach.Interface{}, legs[i].To)
		addHops(p, legs[i].Hops...)
		if err := next.followListener(p, b, legs[i].To, legs[i].Source); err != nil {
			return err
		}
		for _, branch := range append([]*adminv1.ConnectionPath{p}, t.response.GetPaths()[known:]...) {
			if err := t.mapStatus(branch, run, next.linkFailure(branch, b, legs[i])); err != nil {
				return err
			}
		}
		return nil
	})
}

// doubtBalancersOwnName adds a doubt if the target behind a TCP listener would need a certificate for the load balancer's
// own name. The trace does not see that certificate, but no public authority issues one.
func (t *trace) doubtBalancersOwnName(next *trace, b *reach.Balancer, backend *edgev1.BackendRequest) {
	isTCP := balancing.ListenerOn(b.LoadBalancer, next.target.port).GetListener().GetProtocol() == loadbalancer.TCP
	isOwnName := strings.EqualFold(next.target.host, b.LoadBalancer.GetBalancer().GetDnsName())
	if !isTCP || !isOwnName || next.target.url.Scheme != "https" || backend.GetInsecure() {
		return
	}
	t.methodDoubts = append(t.methodDoubts, leniency.Doubt{
		Name: "backend-certificate",
		Text: "The integration calls https://" + next.target.host + ", but no public authority issues a certificate for that name. " +
			"Put a name of the target's certificate into the URI.",
		IsGap: true,
	})
}

// linkFailure returns how an edge sees a path through a VPC link that stops without a response. Everything up to the end
// of the TLS handshake counts as connecting through the link. Behind a TCP listener, the target takes part in the handshake.
func (t *trace) linkFailure(p *adminv1.ConnectionPath, b *reach.Balancer, leg reach.Leg) edgev1.BackendFailure {
	protocol := balancing.ListenerOn(b.LoadBalancer, t.target.port).GetListener().GetProtocol()
	last := p.GetHops()[len(p.GetHops())-1]
	inHandshake := t.target.url.Scheme == "https" && (protocol == loadbalancer.TCP || last.GetKind() == hopkind.TLS)
	// The load balancer refuses the connection if it reaches no target, but an outage leaves the request unanswered.
	lacksTarget := last.GetKind() != hopkind.TLS && last.GetKind() != topology.KindOutage
	if !leg.Passes() || inHandshake || lacksTarget {
		return edgev1.BackendFailure_BACKEND_FAILURE_CONFIGURATION
	}
	return edgev1.BackendFailure_BACKEND_FAILURE_NETWORK
}

// traceOfIntegration returns the trace of the request that an integration sends.
func (t *trace) traceOfIntegration(backend *edgev1.BackendRequest) (*trace, error) {
	u, err := url.Parse(backend.GetUrl())
	if err != nil {
		return nil, err
	}
	next := *t
	next.client.role = ""
	next.verifyAsIntegration(backend.GetInsecure())
	next.target = target{host: strings.ToLower(u.Hostname()), port: httpsPort, url: u}
	if port, err := strconv.ParseInt(u.Port(), 10, 32); err == nil {
		next.target.port = int32(port)
	} else if u.Scheme == "http" {
		next.target.port = httpPort
	}
	next.req = &adminv1.ExplainConnectionRequest{Method: backend.GetMethod(), Headers: backend.GetHeaders()}
	return &next, nil
}

// requestURI returns the path and query of a URL that an edge has built.
func requestURI(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return rawURL
	}
	return u.RequestURI()
}
