package access

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Explainer returns the trace of one request.
type Explainer func(*adminv1.ExplainConnectionRequest) (*adminv1.ExplainConnectionResponse, error)

// Tracer is the part of a trace.Tracer that a survey uses.
type Tracer interface {
	Explain(context.Context, *adminv1.ExplainConnectionRequest) (*adminv1.ExplainConnectionResponse, error)
}

// Config holds what a survey needs.
type Config struct {
	View *state.View
	// Account limits the check to the resources of one account, unless it is empty.
	Account string
	// Tracer traces requests on View.
	Tracer Tracer
	// SilentEdges names the edges that may serve another version than that of View.
	SilentEdges []string
	// VariablesOf returns the environment variables of a function, which its record holds in encrypted form.
	VariablesOf func(function *statev1.Record) map[string]string
}

// Survey holds what the checks of all APIs share.
type Survey struct {
	Config
	// Explain calls the Tracer until the context of NewSurvey ends.
	Explain Explainer
	// methods limits the requests by their keys, unless it is empty.
	methods []string
	labels  *labels
	network *network
	callers []*Caller
	// APIs holds all visible APIs, sorted by ID.
	APIs []*API
	// linkedCalls returns the calls that APIs make to other APIs.
	linkedCalls    func() ([]LinkedCall, error)
	narrowRules    func() []NarrowRule
	listenerRules  func() []listenerRule
	records        func() *records
	stackResources func() []stackResource
	standIns       []StandIn
	searches       sharedOpenings
	// hasAllCallers is false if the request limits the callers.
	hasAllCallers bool
}

// IsVisible reports whether a record belongs to an account that the survey covers.
func (s *Survey) IsVisible(r *statev1.Record) bool {
	return s.Account == "" || r.GetKey().GetAccount() == s.Account
}

// NewSurvey reads the APIs and the callers of a project. The request can limit the methods and the clients.
func NewSurvey(ctx context.Context, cfg Config, req *adminv1.CheckRequest) *Survey {
	s := &Survey{Config: cfg, methods: req.GetMethods(), hasAllCallers: len(req.GetClients()) == 0}
	s.Explain = func(question *adminv1.ExplainConnectionRequest) (*adminv1.ExplainConnectionResponse, error) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		return cfg.Tracer.Explain(ctx, question)
	}
	s.labels = newLabels(s)
	s.network = newNetwork(s)
	s.listenerRules = sync.OnceValue(s.readListenerRules)
	s.records = sync.OnceValue(s.readRecords)
	s.stackResources = sync.OnceValue(s.readStackResources)
	s.standIns = s.readStandIns(req.GetStandIns())
	s.APIs = s.readAPIs()
	s.callers = slices.DeleteFunc(s.readCallers(), func(c *Caller) bool {
		return len(req.GetClients()) > 0 && !slices.Contains(req.GetClients(), c.id)
	})
	s.linkedCalls = sync.OnceValues(s.findLinkedCalls)
	s.narrowRules = sync.OnceValue(s.readNarrowRules)
	return s
}

// NewResponse returns a response that describes the callers.
func (s *Survey) NewResponse() *adminv1.CheckResponse {
	response := &adminv1.CheckResponse{}
	for _, c := range s.callers {
		switch c.Kind {
		case KindVPC:
			k := c.VPC.GetKey()
			vpc := &adminv1.CheckedNetwork{Id: k.GetId(), Label: c.label, Account: k.GetAccount(), Region: k.GetRegion()}
			response.Networks = append(response.Networks, vpc)
		case KindFunction:
			response.Functions++
		case KindInstance:
			response.Instances++
		case KindInterface, KindInternet, KindOutside:
		}
	}
	if s.Account != "" {
		response.Scope = append(response.Scope, "The APIs and the callers of accounts other than "+s.Account+".")
	}
	return response
}

// sortBy sorts a slice by a key, and keeps the order of elements with equal keys.
func sortBy[T any, K cmp.Ordered](list []T, key func(T) K) {
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}
