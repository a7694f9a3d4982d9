// Package access finds out who can call which API, and what is wrong with a project. `postern check`, the console's
// access table and its first page all show this one result.
//
// The package decides no request by itself. It chooses requests, and asks the trace behind `postern vpc why` about each
// of them. Those dry runs are the evidence that requests get through. They cannot show that no request does, because
// paths, headers, signers and addresses are countless. A method therefore counts as blocked only if the network lets a
// client reach no endpoint, or if the policies provably refuse everything that arrives there (see opening.go).
package access

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// pageDuration is the time after which Check begins no further API.
const pageDuration = 2 * time.Second

// Explainer returns the trace of one request.
type Explainer func(*adminv1.ExplainConnectionRequest) (*adminv1.ExplainConnectionResponse, error)

// Config holds what a check needs.
type Config struct {
	View *state.View
	// Account limits the check to the resources of one account, unless it is empty.
	Account string
	// Explain traces requests on View.
	Explain Explainer
	// SilentEdges names the edges that may serve another version than that of View.
	SilentEdges []string
	// EndpointHost returns the host name of an endpoint in a zone, or its regional name if the zone is empty.
	EndpointHost func(e *statev1.VpcEndpoint, zone, region string) string
	// InstanceRole returns the ARN of the role whose credentials an instance has, or "".
	InstanceRole func(v *state.View, instance *statev1.Record) string
	// EditedSince reports whether an API has been edited since one of its deployments was created.
	EditedSince func(v *state.View, api *statev1.Record, deploymentID string) bool
}

// survey holds what the checks of all APIs share.
type survey struct {
	Config
	// methods limits the requests by their keys, unless it is empty.
	methods []string
	labels  *labels
	network *network
	callers []*caller
	// apis holds all visible APIs, sorted by ID.
	apis []*api
	// linkedCalls returns the calls that APIs make to other APIs.
	linkedCalls   func() ([]linkedCall, error)
	narrowRules   func() []narrowRule
	listenerRules func() []listenerRule
	records       func() *records
	warnings      func() []*adminv1.Finding
}

func (s *survey) isVisible(r *statev1.Record) bool {
	return s.Account == "" || r.GetKey().GetAccount() == s.Account
}

// Check checks one page of APIs.
func Check(ctx context.Context, cfg Config, req *adminv1.CheckRequest) (*adminv1.CheckResponse, error) {
	s := &survey{Config: cfg, methods: req.GetMethods()}
	s.labels = newLabels(s)
	s.network = newNetwork(s)
	s.listenerRules = sync.OnceValue(s.readListenerRules)
	s.records = sync.OnceValue(s.readRecords)
	s.apis = s.readAPIs()
	s.callers = slices.DeleteFunc(s.readCallers(), func(c *caller) bool {
		return len(req.GetClients()) > 0 && !slices.Contains(req.GetClients(), c.id)
	})
	s.linkedCalls = sync.OnceValues(s.findLinkedCalls)
	s.narrowRules = sync.OnceValue(s.readNarrowRules)
	s.warnings = sync.OnceValue(s.readWarnings)

	chosen := slices.DeleteFunc(slices.Clone(s.apis), func(a *api) bool {
		return len(req.GetApiIds()) > 0 && !slices.Contains(req.GetApiIds(), a.id)
	})
	response := s.newResponse()
	response.TotalApis = uint32(len(chosen))
	remaining := slices.DeleteFunc(chosen, func(a *api) bool { return a.id <= req.GetPageToken() })
	reports, err := s.reportOnPage(ctx, remaining)
	if err != nil {
		return nil, err
	}
	for _, r := range reports {
		response.Apis = append(response.Apis, r.api)
		response.Findings = append(response.Findings, r.findings...)
		response.Scope = appendDistinct(response.Scope, r.scope...)
	}
	if len(reports) < len(remaining) {
		response.NextPageToken = remaining[len(reports)-1].id
	}
	if len(req.GetMethods())+len(req.GetClients()) > 0 {
		response.Findings = nil
	} else if req.GetPageToken() == "" {
		strayNames, err := s.findStrayNames()
		if err != nil {
			return nil, err
		}
		response.Findings = slices.Concat(response.Findings, s.warnings(), s.unmappedDomains(), strayNames)
	}
	return response, nil
}

// reportOnPage returns the reports on the first APIs, and on at least one.
func (s *survey) reportOnPage(ctx context.Context, apis []*api) ([]*report, error) {
	deadline := time.Now().Add(pageDuration)
	group, ctx := errgroup.WithContext(ctx)
	// A trace spends a part of its time waiting for edges and DNS servers.
	group.SetLimit(2 * runtime.GOMAXPROCS(0))
	reports := make([]*report, len(apis))
	begun := 0
	for i, a := range apis {
		if i > 0 && (time.Now().After(deadline) || ctx.Err() != nil) {
			break
		}
		begun++
		group.Go(func() (err error) {
			reports[i], err = s.reportOn(a)
			return err
		})
	}
	return reports[:begun], group.Wait()
}

// newResponse returns a response that describes the callers.
func (s *survey) newResponse() *adminv1.CheckResponse {
	response := &adminv1.CheckResponse{}
	for _, c := range s.callers {
		switch c.kind {
		case kindVPC:
			k := c.vpc.GetKey()
			vpc := &adminv1.CheckedNetwork{Id: k.GetId(), Label: c.label, Account: k.GetAccount(), Region: k.GetRegion()}
			response.Networks = append(response.Networks, vpc)
		case kindFunction:
			response.Functions++
		case kindInstance:
			response.Instances++
		case kindInterface, kindInternet:
		}
	}
	if s.Account != "" {
		response.Scope = append(response.Scope, "The APIs and the callers of accounts other than "+s.Account+".")
	}
	return response
}

// appendDistinct appends the items that a slice does not contain yet.
func appendDistinct[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(list, item)
		}
	}
	return list
}

// sortBy sorts a slice by a key, and keeps the order of elements with equal keys.
func sortBy[T any, K cmp.Ordered](list []T, key func(T) K) {
	slices.SortStableFunc(list, func(a, b T) int { return cmp.Compare(key(a), key(b)) })
}
