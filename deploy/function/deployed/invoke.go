package deployed

import (
	"fmt"
	"net/http"

	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/internal/vpc/flow"
)

// invokeIfAllowed passes a call to a function, unless Lambda would refuse the call because of the function's role or
// its reserved concurrency.
func (r *Runner) invokeIfAllowed(w http.ResponseWriter, req *http.Request, one *loadedRevision) {
	if req.Header.Get("X-Amz-Invocation-Type") != "DryRun" {
		one.network.flows.Use(flow.InvocationOf(one.arn))
	}
	execution := one.execution.Load()
	if execution.GetStrict() && execution.GetRoleError() != "" {
		one.warnOnce("the function can't be invoked, because " + execution.GetRoleError())
		function.WriteError(w, http.StatusForbidden, "AccessDeniedException",
			"The role defined for the function cannot be assumed by Lambda.")
		return
	}
	one.SetConcurrency(int(execution.GetReservedConcurrency()))
	if execution == nil || execution.ReservedConcurrency == nil {
		one.ServeHTTP(w, req)
		return
	}
	reserved := int(execution.GetReservedConcurrency())
	switch req.Header.Get("X-Amz-Invocation-Type") {
	case "DryRun":
	case "Event":
		// Lambda accepts and queues an asynchronous call. With a concurrency of 0, it then discards the event.
		if reserved == 0 {
			one.warnOnce("an asynchronous call was discarded, because the function's reserved concurrency is 0")
			w.WriteHeader(http.StatusAccepted)
			return
		}
	default:
		defer r.addExecuting(one.arn, -1)
		if r.addExecuting(one.arn, +1) <= reserved {
			break
		}
		problem := fmt.Sprintf("a call exceeded the function's reserved concurrency of %d", reserved)
		if reserved == 0 || execution.GetStrict() {
			one.warnOnce(problem + ", and was refused")
			function.WriteError(w, http.StatusTooManyRequests, "TooManyRequestsException", "Rate Exceeded.")
			return
		}
		one.warnOnce(problem + ". AWS would refuse the call, as strict mode does; here it waits.")
	}
	one.ServeHTTP(w, req)
}

// addExecuting changes the number of a function's calls in progress, and returns the new number.
func (r *Runner) addExecuting(arn string, change int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.executing[arn] + change
	r.executing[arn] = n
	if n == 0 {
		delete(r.executing, arn)
	}
	return n
}
