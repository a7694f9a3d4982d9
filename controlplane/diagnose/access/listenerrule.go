package access

import (
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// The rules of a load balancer behind an API can send the requests of one method to several backends. This file makes up
// a request for each rule. It does not match requests against rules: the trace shows which rule a request meets.

// DefaultRule is the priority of a listener's default action.
const DefaultRule = "default"

// listenerRule is a rule with the name of its load balancer and the port of its listener.
type listenerRule struct {
	*elbv2v1.Rule
	balancer string
	port     int32
}

// readListenerRules returns the rules of all visible load balancers.
func (s *Survey) readListenerRules() (rules []listenerRule) {
	for r := range s.View.All(statev1.Type_TYPE_LOAD_BALANCER) {
		if !s.IsVisible(r) {
			continue
		}
		for _, l := range r.GetLoadBalancer().GetListeners() {
			for _, rule := range balancing.Rules(l) {
				rules = append(rules, listenerRule{rule, r.GetLoadBalancer().GetBalancer().GetLoadBalancerName(), l.GetListener().GetPort()})
			}
		}
	}
	return rules
}

// RuleBehindAPI returns the hop of the listener rule that the attempt's integration meets, or nil.
func (a *Attempt) RuleBehindAPI() *adminv1.Hop { return a.hopAfter(a.Stage.API.ID, reach.KindRule) }

// requestsForRule returns variants of a request, of which one may match a listener rule.
func requestsForRule(r Request, rule *elbv2v1.Rule) (variants []Request) {
	example := strings.NewReplacer("*", "1", "?", "1").Replace
	var paths []string
	plain := r
	isChanged := false
	for _, c := range rule.GetConditions() {
		if header := c.GetHttpHeaderConfig(); len(header.GetValues()) > 0 {
			r = r.withHeader(header.GetHttpHeaderName(), example(header.GetValues()[0]))
			r.RuleHeader = header.GetHttpHeaderName()
			isChanged = true
		}
		if pairs := c.GetQueryStringConfig().GetValues(); len(pairs) > 0 {
			r = r.withQuery(example(pairs[0].GetKey()), example(pairs[0].GetValue()))
			isChanged = true
		}
		if c.GetField() == "path-pattern" {
			for _, pattern := range slices.Concat(c.GetValues(), c.GetPathPatternConfig().GetValues()) {
				paths = distinct.Append(paths, r.Method.pathsEndingIn(example(pattern))...)
			}
		}
	}
	if isChanged {
		variants = append(variants, r)
	}
	for _, path := range paths {
		r.path = (&url.URL{Path: path}).EscapedPath()
		variants = append(variants, r)
		if r.RuleHeader != "" {
			// The integration may supply the header.
			plain.path = r.path
			plain.query = r.query
			variants = append(variants, plain)
		}
	}
	return variants
}

// pathsEndingIn returns paths of the method whose parameters hold segments of a backend's path. An integration's URI can
// supply the first segments, so there is one path for each number of segments that is left out.
func (m Method) pathsEndingIn(backendPath string) (paths []string) {
	if !strings.Contains(m.Path, "{") {
		return nil
	}
	for rest := strings.Split(strings.TrimPrefix(backendPath, "/"), "/"); len(rest) > 0; rest = rest[1:] {
		segments := strings.Split(m.Path, "/")
		next := 0
		for i, segment := range segments {
			switch {
			case next == len(rest):
			case strings.HasSuffix(segment, "+}"):
				segments[i] = strings.Join(rest[next:], "/")
			case strings.HasPrefix(segment, "{"):
				segments[i] = rest[next]
				next++
			case next > 0:
				next++
			}
		}
		paths = append(paths, pathParameter().ReplaceAllString(strings.Join(segments, "/"), "1"))
	}
	return paths
}
