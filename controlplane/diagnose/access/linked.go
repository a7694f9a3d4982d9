package access

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/internal/vpc/hopkind"
)

// LinkedCall is a request that one API passes to another, through a VPC link and a load balancer.
type LinkedCall struct {
	// from is the stage that the client calls.
	from *Stage
	// API, stage and method identify the method of the second API.
	API, Stage, Method string
	// NeedsCredentials is set if the second API checks credentials that only the client can supply.
	NeedsCredentials bool
}

// maxGreedyPaths limits the paths that are tried for one greedy method.
const maxGreedyPaths = 40

// findLinkedCalls returns the calls between APIs that get through.
func (s *Survey) findLinkedCalls() ([]LinkedCall, error) {
	var calls []LinkedCall
	for _, a := range s.APIs {
		if !slices.ContainsFunc(a.stages(), func(one *Stage) bool { return one.hasMethod(DeployedMethod.UsesLink) }) {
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
				calls = distinct.Append(calls, more...)
			}
		}
	}
	return calls, nil
}

// UsesLink reports whether the integration calls its backend through a VPC link.
func (m DeployedMethod) UsesLink() bool {
	return m.GetMethodIntegration().GetConnectionType() == "VPC_LINK"
}

// admittedAttempts returns, for each request, one attempt that has reached the integration.
func (r *StageResult) admittedAttempts() (attempts []*Attempt) {
	seen := map[string]bool{}
	add := func(all []*Attempt) {
		for _, a := range all {
			if a.passes() && !seen[a.Request.Key()] {
				seen[a.Request.Key()] = true
				attempts = append(attempts, a)
			}
		}
	}
	for _, c := range r.Clients {
		add(c.Attempts)
	}
	for _, request := range r.Requests {
		add(r.backends[request.Key()])
	}
	return attempts
}

// callsBehind returns the calls to which a request leads. A greedy method can pass on any path, so the paths of the second
// API's methods are tried too.
func (s *Survey) callsBehind(outer *Attempt) ([]LinkedCall, error) {
	calls := outer.LinkedCall()
	inner := outer.hopAfter(outer.Stage.API.ID, hopkind.API).GetSubject()
	i := slices.IndexFunc(s.APIs, func(a *API) bool { return a.ID == inner })
	if i < 0 || !strings.HasSuffix(outer.Request.Method.Path, "+}") {
		return calls, nil
	}
	var paths []string
	for _, one := range s.APIs[i].stages() {
		for _, r := range one.Requests {
			if r.Verb == outer.Request.Verb {
				paths = distinct.Append(paths, r.path, "/"+one.Name+r.path)
			}
		}
	}
	for _, path := range paths[:min(len(paths), maxGreedyPaths)] {
		next := *outer
		next.Request.path = strings.TrimSuffix(outer.Request.path, "/1") + path
		var err error
		next.Trace, err = s.explainExample(next.Request).Trace(outer.Stage.API.ID, outer.Client.Sender, outer.Name, next.Request)
		if err != nil {
			return nil, err
		}
		calls = append(calls, next.LinkedCall()...)
	}
	return calls, nil
}

// LinkedCall returns the call to a second API that the attempt shows, if that API does not refuse it.
func (a *Attempt) LinkedCall() []LinkedCall {
	inner := a.hopAfter(a.Stage.API.ID, hopkind.API).GetSubject()
	method := a.hopAfter(inner, hopkind.Method)
	if inner == "" || !a.passes() || method == nil || method.GetUnchecked() || !method.GetPasses() {
		return nil
	}
	call := LinkedCall{from: a.Stage, API: inner, Stage: a.hopAfter(inner, hopkind.Stage).GetSubject(), Method: method.GetSubject()}
	if a.hopAfter(inner, hopkind.Integration) == nil {
		if a.Path.Verdict == BackendFails {
			return nil
		}
		call.NeedsCredentials = true
	}
	return []LinkedCall{call}
}
