package access

import "slices"

// Verdict summarizes what happens to one request, or to several. Its value appears in the JSON of `postern check`.
type Verdict string

// These are the verdicts, from the best to the worst.
const (
	Allowed Verdict = "allowed"
	// BackendUnchecked means that the API accepts the request, and that only the backend's own response is unknown.
	BackendUnchecked Verdict = "backend-unchecked"
	// Partial means that some requests get through, and others are stopped.
	Partial Verdict = "partial"
	// Unknown means that an edge could not be asked.
	Unknown Verdict = "unknown"
	// Unchecked means that a hop before the backend could not be decided.
	Unchecked Verdict = "unchecked"
	// FailsOnAWS means that the request passes only because of a leniency.
	FailsOnAWS       Verdict = "fails-on-aws"
	NeedsCredentials Verdict = "needs-credentials"
	BackendFails     Verdict = "backend-fails"
	Blocked          Verdict = "blocked"
	// Undeployed means that the API has no stage.
	Undeployed Verdict = "undeployed"
)

// These verdicts only summarize several requests.
const (
	// Possible means that no dry run gets through, but that other requests could.
	Possible Verdict = "possible"
	// PartlyChecked means that some requests get through, and that others could not be checked.
	PartlyChecked Verdict = "partly-checked"
)

var bySeverity = []Verdict{
	Allowed, BackendUnchecked, Partial, Unknown, Unchecked, FailsOnAWS, NeedsCredentials, BackendFails, Blocked, Undeployed,
}

func (v Verdict) severity() int { return slices.Index(bySeverity, v) }

// IsAdmitted reports whether the API is known to accept the request, so that no other host name would do better.
func (v Verdict) IsAdmitted() bool { return v == Allowed || v == BackendUnchecked || v == BackendFails }

// GetsThrough reports whether at least some requests get past the API's checks, if need be with credentials.
func (v Verdict) GetsThrough() bool {
	return v.IsAdmitted() || v == Partial || v == PartlyChecked || v == NeedsCredentials
}

// IsJudged reports whether the verdict rests on a complete check.
func (v Verdict) IsJudged() bool { return v != Unknown && v != Unchecked && v != PartlyChecked }
