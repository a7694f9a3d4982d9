package finding

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/vpc/hopkind"
)

func unreachableBackends(r *review) (found []problem) {
	for _, f := range r.backendFailures() {
		switch {
		case f.example.LacksService():
		case f.example.Verdict == access.Partial:
			found = append(found, r.stopOf(f.example, f.backend()+" is reached only by some connections."))
		default:
			found = append(found, r.stopOf(f.example, f.backend()+" cannot be reached."))
		}
	}
	return found
}

func missingServices(r *review) (found []problem) {
	for _, f := range r.backendFailures() {
		if f.example.LacksService() {
			found = append(found, r.stopOf(f.example, f.backend()+" was not checked."))
		}
	}
	return found
}

// backendFailure is one cause for which backends fail, with the methods that it affects.
type backendFailure struct {
	example *access.Attempt
	methods []string
}

func (f *backendFailure) backend() string { return "The backend of " + progress.Names(f.methods, 3) }

func (r *review) backendFailures() (failures []*backendFailure) {
	// Failures that would read the same share one finding.
	byCause := map[string]*backendFailure{}
	for _, a := range r.result.Attempts() {
		i := slices.IndexFunc(a.Paths, failsBehindAPI)
		if i < 0 {
			continue
		}
		failed := a.Along(a.Paths[i])
		cause := fmt.Sprint(failed.DescribeStop(), failed.LacksService())
		if byCause[cause] == nil {
			byCause[cause] = &backendFailure{example: failed}
			failures = append(failures, byCause[cause])
		}
		byCause[cause].methods = distinct.Append(byCause[cause].methods, a.Request.Method.String())
	}
	// A method with several broken targets needs only one finding.
	var reported []string
	for _, f := range failures {
		f.methods = slices.DeleteFunc(f.methods, func(m string) bool { return slices.Contains(reported, m) })
		reported = append(reported, f.methods...)
	}
	return slices.DeleteFunc(failures, func(f *backendFailure) bool { return len(f.methods) == 0 })
}

// failsBehindAPI reports whether the API's backend or the function of its authorizer fails on a path.
func failsBehindAPI(p *access.Path) bool {
	if p.Verdict == access.Partial {
		i := slices.Index(p.GetHops(), p.Reason)
		return slices.ContainsFunc(p.GetHops()[:i], access.ConcernsBackend)
	}
	return p.Verdict == access.BackendFails || p.Enters && p.Verdict == access.Blocked && p.Reason.GetKind() == hopkind.Authorizer
}

// failingMocks finds the mocks that respond with a server error, which may or may not be intended.
func failingMocks(r *review) (found []problem) {
	for _, a := range r.passingAttempts() {
		m, _ := a.Stage.Deployments[0].MethodOf(a.Request)
		status := a.Path.GetStatus()
		if m.GetMethodIntegration().GetType() == "MOCK" && a.Path.GetRefusal() == nil && status >= http.StatusInternalServerError {
			found = append(found, r.shownBy(a, fmt.Sprintf("The mock of %s responds with %d.", a.Request.Method, status)))
		}
	}
	return found
}
