package finding

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/internal/display/progress"
)

// closedMethods finds the methods that nobody calls with success, in a stage whose other methods work.
func closedMethods(r *review) []problem {
	if !r.anyVerdict(access.Verdict.GetsThrough) || r.hasLinkedCaller() {
		return nil
	}
	// mayBeOpen holds the methods to which some request may get through, and isOpen those to which an ordinary one does.
	mayBeOpen := map[access.Method]bool{}
	isOpen := map[access.Method]bool{}
	for _, request := range r.result.Requests {
		m := request.Method
		for _, c := range r.result.Clients {
			mayBeOpen[m] = mayBeOpen[m] || c.VerdictOf(request) != access.Blocked
			isOpen[m] = isOpen[m] || !c.StopsOrdinaryRequests(request)
		}
	}
	return slices.Concat(
		r.stopOfMethods("Nobody can call ", func(m access.Method) bool { return !mayBeOpen[m] }),
		r.stopOfMethods("No ordinary request gets through to ", func(m access.Method) bool { return mayBeOpen[m] && !isOpen[m] }))
}

func (r *review) stopOfMethods(summary string, isClosed func(access.Method) bool) []problem {
	var closed []string
	var attempts []*access.Attempt
	for _, a := range r.result.Attempts() {
		if isClosed(a.Request.Method) {
			closed = distinct.Append(closed, a.Request.Method.String())
			attempts = append(attempts, a)
		}
	}
	if len(closed) == 0 {
		return nil
	}
	return r.furthestStop(attempts, summary+progress.Names(closed, 3)+".")
}

// literalParameters finds a policy that names a path parameter of a method. A policy sees the parameter's value, so such
// a statement matches no real request.
func literalParameters(r *review) []problem {
	for _, a := range r.result.Attempts() {
		if !a.Path.Enters {
			continue
		}
		for _, parameter := range a.Request.Method.Parameters() {
			// Some web frameworks write :id for {id}.
			for _, literal := range []string{parameter, ":" + strings.Trim(parameter, "{+}")} {
				if strings.Contains(a.PolicyText(), "/"+strings.ToLower(literal)) {
					cause := "A policy names " + literal + " in an ARN, but the requests to " + a.Request.Key() +
						" have the parameter's value there."
					return []problem{r.shownBy(a, cause).withFix("Write * in place of " + literal + ".")}
				}
			}
		}
	}
	return nil
}
