// Package projectcheck is the client's side of `postern check`. It collects the cluster's report, compares the report
// with a file of expected access, and draws the conclusion. Package controlplane/diagnose/finding computes the report.
package projectcheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/evidence"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Report is the result of a check.
type Report struct {
	// Stages is sorted by name.
	Stages []Stage `json:"stages"`
	// Findings lists the defects, then the doubts, and then the notes.
	Findings  []Finding `json:"findings"`
	APIs      int       `json:"apis"`
	VPCs      int       `json:"vpcs"`
	Functions int       `json:"functions"`
	Instances int       `json:"instances"`
	// Calls says which backends were called.
	Calls Calls `json:"calls"`
	// Scope lists what this run has left out.
	Scope []string `json:"scope"`
	// Cluster is the URL of a temporary cluster that keeps running.
	Cluster string `json:"cluster,omitempty"`

	// affectingAccess lists the subjects of the omissions that can change who can call what.
	affectingAccess []string
	// failures lists the subjects of the omissions that have interrupted the deployment.
	failures []string
}

// Stage says who can call one stage of an API.
type Stage struct {
	// Name consists of the API's label and the stage's name, as in orders/prod.
	Name    string   `json:"name"`
	APIID   string   `json:"api_id"`
	Account string   `json:"account"`
	Region  string   `json:"region"`
	Private bool     `json:"private"`
	Methods []string `json:"methods"`
	Access  []Access `json:"access"`
	// Statements lists the statements of the policies, if they decide more than Access shows.
	Statements []string `json:"statements,omitempty"`
}

// Access is the result of one caller for some methods.
type Access struct {
	Caller  string   `json:"caller"`
	Verdict string   `json:"verdict"`
	Methods []string `json:"methods"`
	// Names lists the host names by which the caller reaches the stage.
	Names []string `json:"names,omitempty"`
	// Hop and Detail describe the hop that explains the verdict.
	Hop     string `json:"hop,omitempty"`
	Detail  string `json:"detail,omitempty"`
	Command string `json:"command,omitempty"`
}

// Severity says how a finding affects the exit code.
type Severity string

// A defect fails the check, a doubt makes it inconclusive, and a note has no effect. The severity of a defect is
// spelled "fault", because scripts match it.
const (
	Fault Severity = "fault"
	Doubt Severity = "doubt"
	Note  Severity = "note"
)

var severities = []Severity{Fault, Doubt, Note}

// Finding is something that is wrong, unknown or unusual.
type Finding struct {
	Severity Severity `json:"severity"`
	Kind     string   `json:"kind"`
	Subject  string   `json:"subject"`
	Cause    string   `json:"cause"`
	Fix      string   `json:"fix,omitempty"`
	Command  string   `json:"command,omitempty"`
	// Accepted is true if the user has accepted the finding, so that it does not affect the exit code.
	Accepted bool `json:"accepted"`
}

// These kinds of findings mean that the report does not show everybody's access.
const (
	kindNotJudged   = "not-judged"
	kindPropagating = "propagating"
)

// Progress is told how many APIs have been checked.
type Progress func(checked, total int)

// Collect checks all APIs that the caller may read, and adds the omissions of their deployment.
func Collect(ctx context.Context, admin adminv1.AdminClient, progress Progress, omissions ...Omission) (*Report, error) {
	r := &Report{Stages: []Stage{}, Findings: []Finding{}, Calls: Calls{Functions: []string{}}, Scope: []string{}}
	request := &adminv1.CheckRequest{}
	for _, o := range omissions {
		if o.StandIn != nil {
			request.StandIns = append(request.StandIns, o.StandIn)
		}
	}
	if err := ReadPages(ctx, admin, request, progress, r.addPage); err != nil {
		return nil, err
	}
	slices.SortFunc(r.Stages, func(a, b Stage) int { return cmp.Compare(a.Name, b.Name) })
	r.AddOmissions(omissions)
	return r, nil
}

func (r *Report) addPage(page *adminv1.CheckResponse) {
	r.APIs += len(page.GetApis())
	r.VPCs = len(page.GetNetworks())
	r.Functions = int(page.GetFunctions())
	r.Instances = int(page.GetInstances())
	for _, text := range page.GetScope() {
		if !slices.Contains(r.Scope, text) {
			r.Scope = append(r.Scope, text)
		}
	}
	for _, api := range page.GetApis() {
		for _, stage := range api.GetStages() {
			r.Stages = append(r.Stages, stageOf(api, stage))
		}
	}
	for _, f := range page.GetFindings() {
		r.add(FindingOf(f))
	}
}

// FindingOf converts a finding of the cluster.
func FindingOf(f *adminv1.Finding) Finding {
	// A severity that this release does not know must not lead to a pass.
	severity := Doubt
	switch f.GetSeverity() {
	case adminv1.Severity_SEVERITY_FAULT:
		severity = Fault
	case adminv1.Severity_SEVERITY_NOTE:
		severity = Note
	default:
	}
	return Finding{
		Severity: severity,
		Kind:     f.GetKind(),
		Subject:  f.GetSubject(),
		Cause:    f.GetCause(),
		Fix:      f.GetFix(),
		Command:  f.GetCommand(),
	}
}

func stageOf(api *adminv1.CheckedApi, stage *adminv1.CheckedStage) Stage {
	s := Stage{
		Name:       api.GetLabel() + "/" + stage.GetName(),
		APIID:      api.GetId(),
		Account:    api.GetAccount(),
		Region:     api.GetRegion(),
		Private:    api.GetPrivate(),
		Methods:    append([]string{}, stage.GetMethods()...),
		Access:     []Access{},
		Statements: stage.GetStatements(),
	}
	for _, c := range stage.GetCallers() {
		for _, m := range c.GetMethods() {
			s.Access = append(s.Access, Access{
				Caller:  c.GetCaller(),
				Verdict: m.GetVerdict(),
				Methods: m.GetMethods(),
				Names:   c.GetNames(),
				Hop:     m.GetHop(),
				Detail:  m.GetDetail(),
				Command: m.GetCommand(),
			})
		}
	}
	return s
}

// add adds a finding, unless another API has led to the same one.
func (r *Report) add(f Finding) {
	isSame := func(other Finding) bool {
		return other.Kind == f.Kind && other.Subject == f.Subject && other.Cause == f.Cause
	}
	if !slices.ContainsFunc(r.Findings, isSame) {
		r.Findings = append(r.Findings, f)
	}
}

// limitKinds lists the kinds of findings that describe what Postern lacks, rather than a likely mistake in the project.
var limitKinds = []string{KindNotDeployed, "missing-service", "left-out", "unknown-permissions"}

// rank orders the findings of one severity. A failed deployment comes first, because it may have caused the others.
func (r *Report) rank(f Finding) int {
	switch {
	case f.Accepted:
		return 4
	case f.Kind == KindNotDeployed && slices.Contains(r.failures, f.Subject):
		return 0
	case f.Kind == KindNotDeployed && slices.Contains(r.affectingAccess, f.Subject), f.Kind == kindNotJudged:
		return 2
	case slices.Contains(limitKinds, f.Kind):
		return 3
	}
	return 1
}

func (r *Report) sortFindings() {
	slices.SortStableFunc(r.Findings, func(a, b Finding) int {
		bySeverity := slices.Index(severities, a.Severity) - slices.Index(severities, b.Severity)
		return cmp.Or(bySeverity, r.rank(a)-r.rank(b), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Subject, b.Subject))
	})
}

// Settle waits until every edge and DNS server shows the latest version. It returns a doubt if they do not in time.
func Settle(ctx context.Context, admin adminv1.AdminClient, timeout time.Duration) (*Finding, error) {
	last, err := progress.Await(ctx, admin, &adminv1.WaitRequest{Kinds: []string{"edges", "dns"}, TimeoutMs: timeout.Milliseconds()})
	if err != nil || last.GetReached() {
		return nil, err
	}
	return &Finding{
		Severity: Doubt,
		Kind:     kindPropagating,
		Subject:  "cluster",
		Cause:    fmt.Sprintf("The latest changes have not reached every edge and DNS server within %v.", timeout),
		Fix:      "Check again later, or raise --timeout.",
		Command:  "postern wait --latest",
	}, nil
}

// AddUnsettled adds the doubt that Settle has returned. Defects become doubts, because they may only be temporary.
func (r *Report) AddUnsettled(doubt Finding) {
	for i, f := range r.Findings {
		if f.Severity == Fault {
			r.Findings[i].Severity = Doubt
		}
	}
	r.add(doubt)
	r.sortFindings()
}

// IsComplete reports whether the report shows the access of every caller.
func (r *Report) IsComplete() bool {
	return !slices.ContainsFunc(r.Findings, func(f Finding) bool {
		hidesAccess := f.Kind == KindNotDeployed && slices.Contains(r.affectingAccess, f.Subject)
		return !f.Accepted && (f.Kind == kindNotJudged || f.Kind == kindPropagating || hidesAccess)
	})
}

// Accept marks findings as accepted. Each entry is a kind, or a kind and a subject as in nobody-can-call:orders/test.
func (r *Report) Accept(entries []string) {
	for i, f := range r.Findings {
		if slices.Contains(entries, f.Kind) || slices.Contains(entries, f.Kind+":"+f.Subject) {
			r.Findings[i].Accepted = true
		}
	}
	r.sortFindings()
}

// Open returns the findings of a severity that the user has not accepted.
func (r *Report) Open(severity Severity) []Finding {
	return slices.DeleteFunc(slices.Clone(r.Findings), func(f Finding) bool { return f.Severity != severity || f.Accepted })
}

// Result draws the conclusion.
func (r *Report) Result() evidence.Result {
	var result evidence.Result
	deployed := result.Require("An API is deployed")
	switch {
	case len(r.Stages) > 0:
		deployed.Observe("")
	case r.hasOmissions():
		deployed.Miss("The command has deployed no stage to judge.")
	default:
		deployed.Miss("There is no deployed API to judge. Deploy the project first, or name a command that deploys it: postern check -- COMMAND.")
	}
	sound := result.Require("The project has no defect")
	if defects := len(r.Open(Fault)); defects == 1 {
		sound.Fail("The check has found 1 defect.")
	} else if defects > 1 {
		sound.Fail("The check has found %d defects.", defects)
	}
	sound.Observe("The check has found no defect.")
	for _, f := range r.Open(Doubt) {
		result.AddDoubt(nameInAdvice(f), "%s", f.Cause)
	}
	for _, text := range r.Scope {
		result.Exclude("%s", text)
	}
	result.AddLimit("%s", r.Calls.limit())
	result.AddLimit("Whether the credentials of a caller are valid, unless a function or an instance signs with its role.")
	result.AddLimit("Callers on premises, and in networks that are not deployed.")
	return result
}

// ReadPages passes each page of a check to add.
func ReadPages(
	ctx context.Context, admin adminv1.AdminClient, request *adminv1.CheckRequest, progress Progress, add func(*adminv1.CheckResponse),
) error {
	checked := 0
	for more := true; more; more = request.GetPageToken() != "" {
		page, err := admin.Check(ctx, request)
		if err != nil {
			return err
		}
		add(page)
		checked += len(page.GetApis())
		progress(checked, int(page.GetTotalApis()))
		request.PageToken = page.GetNextPageToken()
	}
	return nil
}
