package access

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/vpc/hopkind"
)

// linkedCall is a request that one API passes to another, through a VPC link and a load balancer.
type linkedCall struct {
	// from is the stage that the client calls.
	from *stage
	// api, stage and method identify the method of the second API.
	api, stage, method string
	// needsCredentials is set if the second API checks credentials that only the client can supply.
	needsCredentials bool
}

// maxGreedyPaths limits the paths that are tried for one greedy method.
const maxGreedyPaths = 40

// findLinkedCalls returns the calls between APIs that get through.
func (s *survey) findLinkedCalls() ([]linkedCall, error) {
	var calls []linkedCall
	for _, a := range s.apis {
		if !slices.ContainsFunc(a.stages(), func(one *stage) bool { return one.hasMethod(deployedMethod.usesLink) }) {
			continue
		}
		results, err := a.examine()
		if err != nil {
			return nil, err
		}
		for _, result := range results {
			for _, outer := range result.admittedAttempts() {
				more, err := s.callsBehind(outer)
				if err != nil {
					return nil, err
				}
				calls = appendDistinct(calls, more...)
			}
		}
	}
	return calls, nil
}

func (m deployedMethod) usesLink() bool {
	return m.GetMethodIntegration().GetConnectionType() == "VPC_LINK"
}

// admittedAttempts returns, for each request, one attempt that has reached the integration.
func (r *stageResult) admittedAttempts() (attempts []*attempt) {
	seen := map[string]bool{}
	add := func(all []*attempt) {
		for _, a := range all {
			if a.passes() && !seen[a.request.key()] {
				seen[a.request.key()] = true
				attempts = append(attempts, a)
			}
		}
	}
	for _, c := range r.clients {
		add(c.attempts)
	}
	for _, request := range r.requests {
		add(r.backends[request.key()])
	}
	return attempts
}

// callsBehind returns the calls to which a request leads. A greedy method can pass on any path, so the paths of the second
// API's methods are tried too.
func (s *survey) callsBehind(outer *attempt) ([]linkedCall, error) {
	calls := outer.linkedCall()
	inner := outer.hopAfter(outer.stage.api.id, hopkind.API).GetSubject()
	i := slices.IndexFunc(s.apis, func(a *api) bool { return a.id == inner })
	if i < 0 || !strings.HasSuffix(outer.request.method.Path, "+}") {
		return calls, nil
	}
	var paths []string
	for _, one := range s.apis[i].stages() {
		for _, r := range one.requests {
			if r.verb == outer.request.verb {
				paths = appendDistinct(paths, r.path, "/"+one.name+r.path)
			}
		}
	}
	for _, path := range paths[:min(len(paths), maxGreedyPaths)] {
		next := *outer
		next.request.path = strings.TrimSuffix(outer.request.path, "/1") + path
		var err error
		next.Trace, err = s.explainExample(next.request).Trace(outer.stage.api.id, outer.client.Client, outer.name, next.request)
		if err != nil {
			return nil, err
		}
		calls = append(calls, next.linkedCall()...)
	}
	return calls, nil
}

// linkedCall returns the call to a second API that the attempt shows, if that API does not refuse it.
func (a *attempt) linkedCall() []linkedCall {
	inner := a.hopAfter(a.stage.api.id, hopkind.API).GetSubject()
	method := a.hopAfter(inner, hopkind.Method)
	if inner == "" || !a.passes() || method == nil || method.GetUnchecked() || !method.GetPasses() {
		return nil
	}
	call := linkedCall{from: a.stage, api: inner, stage: a.hopAfter(inner, hopkind.Stage).GetSubject(), method: method.GetSubject()}
	if a.hopAfter(inner, hopkind.Integration) == nil {
		if a.Path.Verdict == BackendFails {
			return nil
		}
		call.needsCredentials = true
	}
	return []linkedCall{call}
}
