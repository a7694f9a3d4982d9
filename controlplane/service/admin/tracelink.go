package admin

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// followLink adds to p the hops behind an API whose method calls its backend through a VPC link. d is the decision
// that has let the request pass. Only the API's owner gets these hops.
func (t *trace) followLink(p *adminv1.ConnectionPath, d *edgev1.Decision) error {
	api := t.view.Find(statev1.Type_TYPE_REST_API, "", d.GetApiId())
	if api == nil || !t.admin.mayUse(t.caller, api) {
		return nil
	}
	in, variables := t.deployedIntegration(api.GetKey(), d)
	if in.GetConnectionType() != "VPC_LINK" {
		return nil
	}
	id, idErr := mapping.FillVariables(in.GetConnectionId(), variables)
	arn, arnErr := mapping.FillVariables(in.GetIntegrationTarget(), variables)
	link := reach.FindLink(t.view, api.GetKey().GetAccount(), api.GetKey().GetRegion(), id)
	to, err := loadbalancer.Compile(t.view.Settings().GetLoadBalancers()).Resolve(id, reach.Link(t.view, link), arn)
	if err := cmp.Or(idErr, arnErr, err); err != nil {
		addHops(p, reach.Hop{Kind: reach.KindLink, Subject: id, Detail: err.Error()})
		return nil
	}
	next, known := t.throughLink(in, variables)
	if len(to.Routes) == 0 || !known {
		addUnchecked(p, reach.KindLink, id, "the load balancer's address comes from a setting, or its port from the request")
		return nil
	}
	b := reach.BalancerOf(t.view, balancing.Beside(t.view, api, to.Routes[0].GetBalancerArn()))
	legs := b.FromLink(link, next.target.port)
	// Edges use an open path if there is one.
	leg := legs[max(0, slices.IndexFunc(legs, reach.Leg.Passes))]
	addHops(p, leg.Hops...)
	return next.followListener(p, b, leg.To, leg.Source)
}

// deployedIntegration returns the integration of the method in a decision, and the variables of its stage.
func (t *trace) deployedIntegration(api *statev1.Key, d *edgev1.Decision) (*apigatewayv1.Integration, map[string]string) {
	m, stage := t.deployedMethod(api, d)
	return m.GetMethodIntegration(), stage.GetVariables().GetEntries()
}

// throughLink returns the trace of the request that an integration sends. It returns false if the host or port of
// the URI depends on the request. If only the path does, the trace ends where the network ends.
func (t *trace) throughLink(in *apigatewayv1.Integration, variables map[string]string) (*trace, bool) {
	uri, err := mapping.FillVariables(in.GetUri(), variables)
	if err != nil {
		return nil, false
	}
	u, err := url.Parse(uri)
	if err != nil {
		return nil, false
	}
	next := *t
	next.client.role = ""
	next.verifyAsIntegration(in.GetTlsConfig().GetInsecureSkipVerification())
	next.target = target{host: strings.ToLower(u.Hostname()), port: httpsPort, url: u}
	if port, err := strconv.ParseInt(u.Port(), 10, 32); err == nil {
		next.target.port = int32(port)
	} else if u.Scheme == "http" {
		next.target.port = httpPort
	}
	if strings.Contains(uri, "{") || len(in.GetRequestParameters().GetEntries()) > 0 {
		next.target.url = nil
	}
	next.req = proto.CloneOf(t.req)
	next.req.Signer = ""
	if method := in.GetHttpMethod(); method != "ANY" {
		next.req.Method = method
	}
	if in.GetType() != "HTTP_PROXY" {
		next.req.Headers = nil
	}
	return &next, true
}
