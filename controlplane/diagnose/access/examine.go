package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// maxTraces limits the dry runs of one client at one stage.
const maxTraces = 3000

func (s *Survey) examineStages(a *API) ([]*StageResult, error) {
	var results []*StageResult
	for _, one := range a.stages() {
		result := &StageResult{
			Stage:    one,
			survey:   s,
			openings: newOpenings(one),
			backends: map[string][]*Attempt{},
			variants: map[string][]*Attempt{},

			applicableRules: map[listenerRule]bool{},
		}
		for _, c := range slices.Concat(s.callers, s.outsideCallers(result)) {
			if err := s.examineCaller(result, c); err != nil {
				return nil, err
			}
		}
		results = append(results, result)
	}
	return results, nil
}

func (s *Survey) examineCaller(result *StageResult, c *Caller) error {
	shared := map[string]*ClientResult{}
	for _, one := range c.clients() {
		if one.HasOtherGroups() && !result.API.IsPrivate {
			continue
		}
		key := likeness(one, result.Stage)
		if shared[key] == nil {
			e := &examination{Survey: s, stage: result, client: one, result: &ClientResult{tallies: map[string]*tally{}}}
			if err := e.run(); err != nil {
				return err
			}
			shared[key] = e.result
		}
		result.Clients = append(result.Clients, ClientAtStage{one, shared[key]})
	}
	return nil
}

// likeness returns a text that is equal for the clients of one caller that a stage cannot tell apart.
func likeness(c *Client, s *Stage) string {
	r := c.reachable()
	testsAddress := func(e *Endpoint) bool { return strings.Contains(strings.ToLower(e.policy), sourceAddressKeys) }
	othersSeeAddress := slices.ContainsFunc(r.endpoints, testsAddress) ||
		slices.ContainsFunc(r.listeners, func(l *listener) bool { return l.testsAddress })
	switch {
	case !s.API.IsPrivate || c.Caller.reachesOtherAccounts || othersSeeAddress:
		return fmt.Sprint(c.Sender)
	case s.mentions(sourceAddressKeys) && !r.isEmpty():
		return r.summary + addressClass(c.Ranges, s.policyText)
	}
	return r.summary
}

// examination tries the requests of one client to one stage.
type examination struct {
	*Survey
	stage  *StageResult
	client *Client
	result *ClientResult
	// names holds the names that may lead to the API. Each dry run removes the names that cannot.
	names                 []Name
	entrances             []entrance
	defaultNameUnresolved bool
	traces                int
	// unasked names the edges that could not be asked, and omission says why a request could not be tried.
	unasked  []string
	omission string
}

func (e *examination) run() error {
	requests := e.stage.Requests
	for _, r := range requests {
		e.result.tallies[r.Key()] = &tally{}
	}
	e.unasked = slices.Clone(e.SilentEdges)
	err := e.tryRequests(requests)
	if err == nil {
		err = e.tryStatedURLs()
	}
	for _, t := range e.result.tallies {
		t.unasked = e.unasked
		if t.isEmpty() {
			t.omission = e.omission
		}
	}
	return err
}

func (e *examination) tryRequests(requests []Request) error {
	if len(requests) == 0 || !e.continues() {
		return nil
	}
	first, err := e.findEntrances(requests[0])
	if first == nil {
		return err
	}
	open := e.stage.openings.ofStage(e.entrances...)
	if open.closed() && !first.passes() {
		e.result.Attempts = append(e.result.Attempts, first)
		for _, t := range e.result.tallies {
			t.add(first, open)
		}
		return nil
	}
	for i, r := range slices.Concat(requests, open.examples, e.stage.openings.examplesFor(e.client.role)) {
		next := first
		if i > 0 && !e.continues() {
			break
		}
		if i > 0 {
			next, err = e.try(r)
		}
		if err == nil && next != nil {
			err = e.record(next)
		}
		if err != nil {
			return err
		}
	}
	if err := e.tryEveryName(); err != nil {
		return err
	}
	return e.tryRulesBeforeAPI()
}

// continues reports whether another dry run is useful and affordable.
func (e *examination) continues() bool {
	if e.traces >= maxTraces {
		e.omission = "there are too many requests to try them all"
		return false
	}
	// A silent edge makes the result unknown, and each further dry run would wait for that edge.
	return len(e.unasked) == 0
}

// findEntrances tries a first request, and finds the ways in which the client's requests arrive at the API.
func (e *examination) findEntrances(r Request) (*Attempt, error) {
	a := e.stage.API
	e.names = slices.Clone(e.stage.Names)
	switch {
	case e.client.isOutside:
		// A private domain name needs an access association, which the endpoint's owner creates.
		e.names = e.names[:1]
		e.entrances = []entrance{e.outsideEntrance(e.client.Name)}
	case a.IsPrivate:
		e.names = append(e.names, e.client.reachable().names(e.stage.Stage, e.records())...)
		e.entrances = e.privateEntrances(e.client, a)
	}
	first, err := e.try(r)
	switch {
	case first == nil:
	case !a.IsPrivate && (len(e.names) > 0 || e.defaultNameUnresolved):
		e.entrances = []entrance{publicEntrance()}
	case len(e.entrances) == 0 && first.Enters():
		// A name leads to an endpoint by a way that is not visible.
		e.entrances = []entrance{{}}
	}
	return first, err
}

// record adds an attempt to the tally of its method.
func (e *examination) record(a *Attempt) error {
	if a.Request.Method == (Method{}) {
		return e.recordExample(a)
	}
	t := e.result.tallies[a.Request.Key()]
	e.result.Attempts = append(e.result.Attempts, a)
	if a.passes() {
		t.add(a, opening{})
		return e.tryVariants(a)
	}
	open, err := e.narrowToRole(e.stage.openings.of(a.Request, e.entrances), a)
	if err != nil {
		return err
	}
	if a.isRefusedCaller() && !open.closed() {
		if err := e.tryBackend(a); err != nil {
			return err
		}
		if admitted := e.stage.backends[a.Request.Key()]; len(admitted) > 0 && admitted[0].StoppedAt() == hopkind.Throttle {
			// Credentials would not help, and the limit is the same for every client.
			a.Trace = admitted[0].Trace
			open = opening{}
		}
	}
	t.add(a, open)
	return nil
}

// recordExample is like record, for an example of a policy. Such a request need not match any method.
func (e *examination) recordExample(a *Attempt) error {
	matched := a.matchedMethod()
	i := slices.IndexFunc(e.stage.Requests, func(r Request) bool { return r.Key() == matched })
	if i < 0 || !a.passes() && a.StoppedAt() != hopkind.Policies {
		return nil
	}
	if a.Path.Verdict == BackendFails && e.result.tallies[matched].passed != nil {
		// The example concerns the policies. The method's own attempts show the backend.
		return nil
	}
	open, err := e.narrowToRole(e.stage.openings.of(e.stage.Requests[i], e.entrances), a)
	e.result.tallies[matched].add(a, open)
	return err
}

// narrowToRole closes an opening for credentials if the policies refuse a request even with the signature of the client's
// role. A function or an instance has nothing else to sign with.
func (e *examination) narrowToRole(open opening, a *Attempt) (opening, error) {
	if !open.withCredentials || e.client.role == nil || !a.IsRefusedByPolicies() {
		return open, nil
	}
	// A trace signs by itself only if the method requires a signature.
	if a.hopAfter(a.Stage.API.ID, hopkind.Method).GetReason() != hopv1.Reason_REASON_REQUIRES_SIGNATURE {
		request := a.Request
		request.signer = e.client.role.arn
		if signed, err := e.trace(a.Name, request); signed == nil || !signed.IsRefusedByPolicies() {
			return open, err
		}
	}
	open.withCredentials = false
	return open, nil
}

// tryBackend follows a request that lacks credentials as if it had them: to the authorizer's function, and to the backend.
func (e *examination) tryBackend(refused *Attempt) error {
	key := refused.Request.Key()
	if e.stage.backends[key] != nil {
		return nil
	}
	admitted := refused.Request
	admitted.admitted = true
	requests := []Request{admitted}
	if withToken, hasAuthorizer := e.stage.withIdentitySources(refused.Request); hasAuthorizer {
		requests = append(requests, withToken)
	}
	for _, r := range requests {
		a, err := e.trace(refused.Name, r)
		if err != nil {
			return err
		}
		if a != nil {
			e.stage.backends[key] = append(e.stage.backends[key], a)
		}
	}
	if len(e.stage.backends[key]) == 0 {
		return nil
	}
	return e.tryVariants(e.stage.backends[key][0])
}

// tryVariants repeats an attempt that reaches its integration: with each further content type that has a template, and for
// each rule of the load balancers that it may meet. One client's attempts suffice, because the backend treats all alike.
func (e *examination) tryVariants(first *Attempt) error {
	r := first.Request
	if _, isTried := e.stage.variants[r.Key()]; isTried {
		return nil
	}
	var requests []Request
	for _, contentType := range e.stage.otherContentTypes(r) {
		requests = append(requests, r.withHeader("Content-Type", contentType))
	}
	// intended holds, by a request's index, the rule that the request is made for.
	intended := map[int]listenerRule{}
	if first.RuleBehindAPI() != nil {
		for _, rule := range e.listenerRules() {
			for _, variant := range requestsForRule(r, rule.Rule) {
				intended[len(requests)] = rule
				requests = append(requests, variant)
			}
		}
	}
	var attempts []*Attempt
	for i, variant := range requests {
		// The policies and the validator have judged the first request, and may refuse a variant.
		variant.admitted = true
		a, err := e.trace(first.Name, variant)
		if err != nil {
			return err
		}
		if a == nil || a.matchedMethod() != first.matchedMethod() {
			continue
		}
		attempts = append(attempts, a)
		// If the variant has left the usual rule, similar requests may meet the intended rule even if this one has not.
		leftUsualRule := a.RuleBehindAPI().GetSubject() != first.RuleBehindAPI().GetSubject()
		if rule, isForRule := intended[i]; isForRule && leftUsualRule && !rule.testsHost() {
			e.stage.applicableRules[rule] = true
		}
	}
	e.stage.variants[r.Key()] = attempts
	return nil
}

// withIdentitySources adds the parameters that the Lambda authorizer of a request's method reads.
func (s *Stage) withIdentitySources(r Request) (with Request, hasAuthorizer bool) {
	d := s.Deployments[0]
	m, _ := d.MethodOf(r)
	authorizer := d.AuthorizerOf(m)
	if authorizer.GetAuthorizerUri() == "" {
		return r, false
	}
	for source := range strings.SplitSeq(authorizer.GetIdentitySource(), ",") {
		r = r.withParameter(strings.TrimSpace(source))
	}
	return r, true
}

// tryEveryName finds out which of the stage's names work for a client that gets through by one of them.
func (e *examination) tryEveryName() error {
	i := slices.IndexFunc(e.result.Attempts, func(a *Attempt) bool {
		return a.Path.Enters && e.result.tallies[a.Request.Key()].summary().verdict.GetsThrough() || a.passes()
	})
	if i < 0 {
		return nil
	}
	best := e.result.Attempts[i]
	isClosed := func(n Name) bool { return e.stage.openings.isClosed(n, e.entrances) }
	best.NameWorks = best.passes() || !isClosed(best.Name)
	e.result.ByName = []*Attempt{best}
	if e.client.isOutside {
		return nil
	}
	for _, name := range e.stage.Names {
		if name.equals(best.Name) || !e.continues() {
			continue
		}
		a, err := e.trace(name, e.requestBelow(name, best.Request))
		if err != nil {
			return err
		}
		if a == nil {
			continue
		}
		a.NameWorks = a.passes() || a.isRefusedCaller() && a.Path.Verdict == best.Path.Verdict && !isClosed(name)
		e.result.ByName = append(e.result.ByName, a)
	}
	return e.tryStandbys()
}

// requestBelow returns a request whose path a name can lead to. It prefers the given request.
func (e *examination) requestBelow(name Name, preferred Request) Request {
	for _, r := range slices.Concat([]Request{preferred}, e.stage.Requests) {
		if strings.HasPrefix(name.PathFor(r), name.keptPath) {
			return r
		}
	}
	return preferred
}

// trace returns the attempt of a request under one name. It returns nil if the request cannot be traced.
func (e *examination) trace(name Name, r Request) (*Attempt, error) {
	e.traces++
	t, err := e.explainExample(r).Trace(e.stage.API.ID, e.client.Sender, name, r)
	if err == nil {
		e.unasked = distinct.Append(e.unasked, t.unaskedEdges()...)
		return &Attempt{Trace: t, Client: e.client, Stage: e.stage.Stage, Name: name, Request: r}, nil
	}
	refusal := apierr.FromGRPC(err)
	if refusal.Kind == apierr.KindUnavailable || refusal.Kind == apierr.KindInternal {
		return nil, err
	}
	e.omission = refusal.Message
	return nil, nil
}

// try returns the result of a request under the name that serves it best. It returns nil if no name can be traced.
func (e *examination) try(r Request) (*Attempt, error) {
	var best *Attempt
	var promising []Name
	for i, name := range e.names {
		if best != nil && e.isFinal(best) {
			promising = append(promising, e.names[i:]...)
			break
		}
		a, err := e.trace(name, r)
		if err != nil {
			return nil, err
		}
		if a == nil {
			promising = append(promising, name)
			continue
		}
		if name.Description == DefaultName && a.StoppedAt() == hopkind.Name {
			e.defaultNameUnresolved = true
		}
		// A routing rule that does not match this request may match the path of another.
		if slices.ContainsFunc(a.Paths, e.mayLeadToAPI) || name.keptPath != "" && a.StoppedAt() == hopkind.API {
			promising = append(promising, name)
		}
		if best == nil || a.IsBetterThan(best.Trace) {
			best = a
		}
	}
	// The name that has served this request best is likely to serve the next one.
	if best != nil {
		if i := slices.IndexFunc(promising, best.Name.equals); i > 0 {
			promising = slices.Insert(slices.Delete(promising, i, i+1), 0, best.Name)
		}
	}
	// If no name leads to the API, the next request still needs a reason.
	if len(promising) > 0 || e.stage.API.IsPrivate && len(e.entrances) == 0 || !e.stage.API.IsPrivate && !e.defaultNameUnresolved {
		e.names = promising
	}
	return best, nil
}

// isFinal reports whether no other name could serve a request better than that of an attempt.
func (e *examination) isFinal(a *Attempt) bool {
	if a.Verdict.IsAdmitted() || len(e.unasked) > 0 {
		return true
	}
	if !a.Path.Enters || a.Verdict == Partial {
		return false
	}
	// The name decides which stage and method a request meets, and its way decides what the policies see.
	afterMethod := []string{hopkind.Caller, hopkind.Authorizer, hopkind.APIKey, hopkind.Throttle, hopkind.Validator}
	hasOneWay := len(e.entrances) == 1 && !e.stage.hasCustomName()
	return slices.Contains(afterMethod, a.StoppedAt()) || a.StoppedAt() == hopkind.Policies && hasOneWay
}

// mayLeadToAPI reports whether another request, or a client that ignores certificates, could reach the API on a path.
func (e *examination) mayLeadToAPI(p *Path) bool {
	if p.Enters || p.Verdict != Blocked {
		return true
	}
	toEndpoint := p.GetHops()[0].GetReason() == hopv1.Reason_REASON_RESOLVES_TO_ENDPOINT
	if toEndpoint && !e.stage.API.IsPrivate || p.arrives {
		return false
	}
	for _, h := range p.GetHops() {
		if slices.Contains([]string{hopkind.TLS, hopkind.Edge, reach.KindRule}, h.GetKind()) {
			return true
		}
	}
	return false
}

// tryStandbys repeats the requests under names that can fail over, for every address that such a name can have.
func (e *examination) tryStandbys() error {
	for _, a := range e.result.ByName {
		if !a.Name.failsOver || !a.NameWorks && !a.ReachesOtherAPI() || !e.continues() {
			continue
		}
		request := a.Request
		request.standby = true
		standby, err := e.trace(a.Name, request)
		if err != nil {
			return err
		}
		if standby != nil && !standby.Response.GetSurvey().GetTruncated() {
			a.Standby = standby
		}
	}
	return nil
}
