package console

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/display/progress"
)

// These verdicts occur only in the access table.
var (
	verdictPossible      = mapVerdict{Label: "May be allowed", Class: "warn"}
	verdictPartlyChecked = mapVerdict{Label: "Partly checked", Class: "warn"}
)

// accessAttempt is the dry run of one request.
type accessAttempt struct {
	trace   *mapTrace
	client  *accessClient
	stage   string
	name    stageName
	request accessRequest
}

// passes reports whether the API accepts the request on any path.
func (a *accessAttempt) passes() bool {
	return slices.ContainsFunc(a.trace.paths, func(p *mapPath) bool {
		return p.enters && (p.Verdict.admitted || p.Verdict == verdictFailsOnAWS || p.Verdict == verdictPartial)
	})
}

// stoppedAt returns the kind of the hop that explains the attempt's verdict, or "".
func (a *accessAttempt) stoppedAt() string {
	if reason := a.trace.Path.Reason; reason != nil {
		return reason.GetKind()
	}
	return ""
}

// String describes the request, such as "GET /prod/pets from subnet-1".
func (a *accessAttempt) String() string {
	words := []string{a.request.verb, "/" + a.stage + a.request.path, a.client.words}
	if len(a.request.headers) > 0 {
		words = append(words, "with a certain "+strings.Join(slices.Sorted(maps.Keys(a.request.headers)), " and "))
	}
	return strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " ")
}

// query returns the parameters with which the map shows the request, as far as the map can.
func (a *accessAttempt) query() url.Values {
	q := url.Values{"stage": {a.stage}, "name": {a.name.host}, "group": a.client.groups}
	if a.request.method != "" {
		q.Set("method", a.request.method)
	}
	if a.client.subnet != "" {
		q.Set("subnet", a.client.subnet)
	}
	return q
}

// accessTally collects the evidence for one cell. Each attempt is the first of its kind, or nil.
type accessTally struct {
	// passed is the worst attempt that the API accepts, and served is an attempt that may also get an answer.
	passed, served *accessAttempt
	// stopped is an attempt that is stopped on at least one path, and unchecked is an attempt without a result.
	stopped, unchecked *accessAttempt
	// needsCredentials and possible are stopped attempts after which other requests may still get through.
	needsCredentials, possible *accessAttempt

	unasked    []string
	omission   string
	undeployed bool
}

// add records an attempt. open says what the policies let through to the attempt's stage.
func (t *accessTally) add(a *accessAttempt, open opening) {
	verdict := a.trace.Path.Verdict
	isStopped := verdict == verdictBlocked || verdict == verdictNeedsCredentials
	if isStopped || a.trace.Verdict == verdictPartial {
		t.stopped = cmp.Or(t.stopped, a)
	}
	switch {
	case a.passes():
		if t.passed == nil || verdict.severity > t.passed.trace.Path.Verdict.severity {
			t.passed = a
		}
		if verdict != verdictBackendFails || a.trace.Verdict == verdictPartial {
			t.served = cmp.Or(t.served, a)
		}
	case !isStopped || a.trace.Verdict == verdictPartial:
		t.unchecked = cmp.Or(t.unchecked, a)
	case open.closed():
	case verdict == verdictNeedsCredentials || !open.anonymous:
		t.needsCredentials = cmp.Or(t.needsCredentials, a)
	default:
		t.possible = cmp.Or(t.possible, a)
	}
}

// isMixed reports whether some requests get through and others do not. No further attempt can change that result.
func (t *accessTally) isMixed() bool {
	return t.passed != nil && t.stopped != nil || t.served != nil && t.passed.trace.Path.Verdict == verdictBackendFails
}

// accessResult is the content of a cell.
type accessResult struct {
	Verdict mapVerdict
	// Hint gives the reason or an example, or says what was left out.
	Hint string
	// example is the attempt to which the cell links, or nil.
	example *accessAttempt
}

func (t *accessTally) result() *accessResult {
	r := t.resultOfAttempts()
	if len(t.unasked) == 0 || r.Verdict == verdictPartial {
		return r
	}
	return &accessResult{verdictUnknown, progress.Names(t.unasked, 3) + " may serve an older version", r.example}
}

func (t *accessTally) resultOfAttempts() *accessResult {
	switch {
	case t.undeployed:
		return &accessResult{Verdict: verdictUndeployed}
	case t.isMixed():
		example := cmp.Or(t.served, t.passed)
		return &accessResult{verdictPartial, "such as " + example.String(), example}
	case t.passed != nil && t.unchecked != nil:
		return &accessResult{verdictPartlyChecked, "allowed, but " + t.unchecked.String() + " was not checked", t.unchecked}
	case t.passed != nil && t.omission != "":
		return &accessResult{verdictPartlyChecked, "allowed so far, but " + t.omission, t.passed}
	case t.passed != nil:
		return &accessResult{t.passed.trace.Path.Verdict, t.passed.stoppedAt(), t.passed}
	case t.unchecked != nil:
		return &accessResult{verdictUnchecked, t.unchecked.stoppedAt(), t.unchecked}
	case t.omission != "" || t.stopped == nil:
		return &accessResult{verdictUnchecked, t.omission, t.stopped}
	case t.needsCredentials != nil:
		return &accessResult{verdictNeedsCredentials, t.needsCredentials.stoppedAt(), t.needsCredentials}
	case t.possible != nil:
		return &accessResult{verdictPossible, "the dry runs stop at: " + t.possible.stoppedAt(), t.possible}
	}
	return &accessResult{verdictBlocked, t.stopped.stoppedAt(), t.stopped}
}
