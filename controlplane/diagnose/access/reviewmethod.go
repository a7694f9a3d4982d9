package access

import (
	"strings"

	"github.com/posternhq/postern/internal/display/progress"
)

// findClosedMethods notes the methods that nobody calls with success, in a stage whose other methods work.
func (r *review) findClosedMethods() {
	if !r.anyVerdict(Verdict.GetsThrough) || r.hasLinkedCaller() {
		return
	}
	// mayBeOpen holds the methods to which some request may get through, and isOpen those to which an ordinary one does.
	mayBeOpen := map[Method]bool{}
	isOpen := map[Method]bool{}
	for _, request := range r.result.requests {
		m := request.method
		for _, c := range r.result.clients {
			t := c.tallies[request.key()]
			mayBeOpen[m] = mayBeOpen[m] || t.summary().verdict != Blocked
			isOpen[m] = isOpen[m] || !t.stopsOrdinaryRequests(request)
		}
	}
	r.noteMethods("Nobody can call ", func(m Method) bool { return !mayBeOpen[m] })
	r.noteMethods("No ordinary request gets through to ", func(m Method) bool { return mayBeOpen[m] && !isOpen[m] })
}

// stopsOrdinaryRequests reports whether all requests that were tried are stopped, except perhaps one with a trailing slash.
func (t *tally) stopsOrdinaryRequests(usual Request) bool {
	switch t.summary().verdict {
	case Blocked, Possible:
		return true
	case Partial:
		return t.needsCredentials == nil && t.passed.request.path == usual.path+"/" && t.passed.request.method == Method{}
	default:
		return false
	}
}

func (r *review) noteMethods(summary string, isClosed func(Method) bool) {
	var closed []string
	var attempts []*attempt
	for _, a := range r.attempts() {
		if isClosed(a.request.method) {
			closed = appendDistinct(closed, a.request.method.String())
			attempts = append(attempts, a)
		}
	}
	if example := furthest(attempts); example != nil {
		r.add(r.findingOf(closedMethod, example, summary+progress.Names(closed, 3)+"."))
	}
}

// findLiteralParameters adds a doubt if a policy names a path parameter of a method. A policy sees the parameter's value,
// so such a statement matches no real request.
func (r *review) findLiteralParameters() {
	for _, a := range r.attempts() {
		parameters := pathParameter().FindAllString(a.request.method.Path, -1)
		if len(parameters) == 0 || !a.Path.enters {
			continue
		}
		text := r.result.policyText
		// The policies of endpoints and roles can be about other APIs, so they count only if the request is refused.
		if a.isRefusedByPolicies() {
			text += a.client.endpointPolicies() + a.client.role.resources()
		}
		for _, parameter := range parameters {
			// Some web frameworks write :id for {id}.
			for _, literal := range []string{parameter, ":" + strings.Trim(parameter, "{+}")} {
				if strings.Contains(text, "/"+strings.ToLower(literal)) {
					cause := "A policy names " + literal + " in an ARN, but the requests to " + a.request.key() +
						" have the parameter's value there."
					f := literalParameter.about(r.result.String(), cause, "Write * in place of "+literal+".")
					f.Command = r.command(a)
					r.add(f)
					return
				}
			}
		}
	}
}
