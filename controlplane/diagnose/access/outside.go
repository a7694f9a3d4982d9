package access

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/pattern"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// The callers of many private APIs belong to another team, and the project only names their endpoint or their VPC. This
// file imagines such callers, so that the policies, the methods and the backends are examined as they would meet them.

// AnyEndpoint is the name of the outside client that stands for the endpoints which no policy names.
const AnyEndpoint = "vpce-any"

// maxOutsideCallers limits the outside callers of one stage.
const maxOutsideCallers = 10

var networkID = pattern.Lazy(`\bvpce?-[0-9a-z]+\b`)

// outsideCallers returns the endpoints and VPCs outside of the cluster that a stage admits. It returns nothing if the
// cluster has an endpoint that is meant for the stage, because a failure of that endpoint is the project's own.
func (s *Survey) outsideCallers(stage *StageResult) (callers []*Caller) {
	isOwn := func(e *Endpoint) bool { return s.admitsEndpoint(stage.Stage, e) || s.isMeantFor(e, stage.API) }
	if !stage.API.IsPrivate || !s.hasAllCallers || slices.ContainsFunc(s.network.endpoints, isOwn) {
		return nil
	}
	isAdmitted := func(id string) bool {
		open := stage.openings.ofStage(s.outsideEntrance(id))
		return !open.closed()
	}
	for _, id := range distinct.Append(nil, networkID().FindAllString(stage.policyText, -1)...) {
		if len(callers) < maxOutsideCallers && !s.hasNetwork(id) && isAdmitted(id) {
			callers = append(callers, outsideCaller(id, id))
		}
	}
	if len(callers) == 0 && isAdmitted(AnyEndpoint) && !s.expectsOwnEndpoint(stage.Stage) {
		return []*Caller{outsideCaller(AnyEndpoint, "endpoint of any VPC")}
	}
	return callers
}

func outsideCaller(id, label string) *Caller {
	c := &Caller{Kind: KindOutside, id: id, label: label}
	one := &Client{Sender: Sender{Name: id, isOutside: true}, Caller: c}
	one.reachable = func() *reachable { return &reachable{} }
	c.clients = func() []*Client { return []*Client{one} }
	return c
}

func isEndpointID(id string) bool { return strings.HasPrefix(id, "vpce-") }

// hasNetwork reports whether an endpoint or a VPC is visible.
func (s *Survey) hasNetwork(id string) bool {
	kind := statev1.Type_TYPE_VPC
	if isEndpointID(id) {
		kind = statev1.Type_TYPE_VPC_ENDPOINT
	}
	r := s.View.Find(kind, "", id)
	return r != nil && s.IsVisible(r)
}

// outsideEntrance stands for the requests through an endpoint, or through any endpoint of a VPC, that the cluster lacks.
func (s *Survey) outsideEntrance(id string) entrance {
	if id == AnyEndpoint {
		return s.strangersEntrance()
	}
	e := s.anyEndpoint()
	// The other key is unknown, but cannot have the same value.
	e.condition = map[string]map[string][]string{"StringLike": {
		policy.KeySourceVpce.String(): {"vpce-*"},
		policy.KeySourceVpc.String():  {"vpc-*"},
	}}
	key := policy.KeySourceVpc
	if isEndpointID(id) {
		key = policy.KeySourceVpce
	}
	e.context[key.String()] = policy.Values{id}
	return e
}

// admitsEndpoint reports whether the resource policy of a stage may allow a request through an endpoint.
func (s *Survey) admitsEndpoint(stage *Stage, e *Endpoint) bool {
	through := s.endpointEntrance(e)
	through.endpointPolicy = ""
	return e.serves(stage.API) && slices.ContainsFunc(stage.Deployments, func(d *Deployment) bool {
		open := s.searches.of(d.policy, d.Methods, stage.arn, through)
		return !open.closed()
	})
}

// isMeantFor reports whether an API is associated with an endpoint, or comes in one stack with an endpoint that no other
// API admits.
func (s *Survey) isMeantFor(e *Endpoint, a *API) bool {
	if slices.Contains(a.Record.GetRestApi().GetEndpointConfiguration().GetVpcEndpointIds(), e.GetVpcEndpointId()) {
		return true
	}
	usesEndpoint := func(other *API) bool {
		admits := func(stage *Stage) bool { return s.admitsEndpoint(stage, e) }
		return other != a && other.IsPrivate && slices.ContainsFunc(other.stages(), admits)
	}
	return s.shareStack(a.ID, e.GetVpcEndpointId()) && !slices.ContainsFunc(s.APIs, usesEndpoint)
}

// expectsOwnEndpoint reports whether the project has a network that is probably meant to call a stage. A network that
// only holds the backends is not.
func (s *Survey) expectsOwnEndpoint(stage *Stage) bool {
	hasOwnVPC := false
	holdsBackend := stage.hasMethod(func(m DeployedMethod) bool { return m.GetMethodIntegration().GetConnectionType() == "VPC_LINK" })
	for _, c := range s.callers {
		switch {
		case c.VPC == nil:
		case c.Kind == KindVPC:
			hasOwnVPC = hasOwnVPC || !c.VPC.GetVpc().GetVpc().GetIsDefault()
		case s.IsBackend(c.clients()[0]):
			holdsBackend = true
		default:
			return true
		}
	}
	return len(s.network.endpoints) > 0 || hasOwnVPC && !holdsBackend
}

// OutsideClients returns the clients that stand for callers outside of the cluster. If there are any, no endpoint of
// the cluster is admitted.
func (r *StageResult) OutsideClients() []ClientAtStage {
	return slices.DeleteFunc(slices.Clone(r.Clients), func(c ClientAtStage) bool { return !c.isOutside })
}
