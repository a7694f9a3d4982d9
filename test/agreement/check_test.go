package agreement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// projectCheck holds the stages of a world's APIs as `postern check` reports them, by the API's ID.
type projectCheck map[string]*adminv1.CheckedStage

// maxChecked limits the requests for which a short run asks one check.
const maxChecked = 4

// clientOf returns the ID by which the check knows the caller of a request.
func (w *world) clientOf(q request, m *message) string {
	if q.caller.isFunction {
		return "arn:aws:lambda:" + region + ":" + w.account + ":function:" + m.where.VPC
	}
	return m.where.VPC
}

// checkProject calls the operation behind `postern check`, for the APIs, the methods and the callers of some requests.
func (w *world) checkProject(requests []request) projectCheck {
	request := &adminv1.CheckRequest{}
	for _, q := range requests {
		if !q.isChecked() || len(request.GetMethods()) == maxChecked && *comparisons == 0 {
			continue
		}
		m := w.compose(q)
		request.ApiIds = append(request.ApiIds, w.id(q.name.api))
		request.Methods = append(request.Methods, m.method+" "+q.resource())
		request.Clients = append(request.Clients, w.clientOf(q, m))
	}
	if len(request.GetApiIds()) == 0 {
		return nil
	}
	defer w.cluster.takeTurn()()
	stages := projectCheck{}
	for more := true; more; more = request.GetPageToken() != "" {
		response := must(w.cluster.admin.Check(w.ctx, request))
		for _, api := range response.GetApis() {
			for _, stage := range api.GetStages() {
				if stage.GetName() == "prod" {
					stages[api.GetId()] = stage
				}
			}
		}
		request.PageToken = response.GetNextPageToken()
	}
	return stages
}

// isChecked reports whether the check tries a request to the same method.
func (q request) isChecked() bool {
	return q.name.api != "" && q.oddity == nil && !q.integration.greedy
}

// promise returns what the check says about a request. It returns "" if the check says nothing about exactly that request.
func (c projectCheck) promise(w *world, q request, m *message) access.Verdict {
	if !q.isChecked() || m.where.Subnet != "" {
		return ""
	}
	var callers []*adminv1.CallerAccess
	for _, caller := range c[w.id(q.name.api)].GetCallers() {
		if caller.GetClient() == w.clientOf(q, m) && !strings.Contains(caller.GetCaller(), " with security group ") {
			callers = append(callers, caller)
		}
	}
	// A VPC appears several times if its subnets differ.
	if len(callers) != 1 {
		return ""
	}
	for _, result := range callers[0].GetMethods() {
		if !slices.Contains(result.GetMethods(), m.method+" "+q.resource()) {
			continue
		}
		// The check promises success only to a plain request, under a name that it lists.
		byDefaultName := m.host() == w.id(q.name.api)+apiDomain && slices.Contains(callers[0].GetNames(), access.DefaultName)
		isPlain := byDefaultName && len(m.headers) == 0 && m.signerARN == "" && q.attempt.stopsAt == "" && !q.integration.backendFails
		switch verdict := access.Verdict(result.GetVerdict()); {
		case verdict == access.Allowed && isPlain, verdict == access.Blocked && m.signerARN == "":
			return verdict
		}
	}
	return ""
}

// contradictsCheck returns the statement of `postern check` that an outcome contradicts, or "".
func (c *comparison) contradictsCheck(o outcome) string {
	if c.checked == access.Allowed && !o.succeeded() || c.checked == access.Blocked && o.succeeded() {
		return fmt.Sprintf("the check says %q", c.checked)
	}
	return ""
}
