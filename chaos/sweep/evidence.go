package sweep

import (
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
)

// evidenceOf returns the verdict on all rows.
func evidenceOf(rows []Row, only []fault.Kind, bound time.Duration) evidence.Result {
	var result evidence.Result
	names := map[Verdict][]string{}
	triedKinds := map[fault.Kind]bool{}
	hitServing := false
	for _, row := range rows {
		names[row.Verdict] = append(names[row.Verdict], row.Name)
		triedKinds[row.Kind] = triedKinds[row.Kind] || row.Verdict != RemovesCaller
		hitServing = hitServing || row.Recovery != nil && !row.Recovery.Idle
	}
	tried := len(rows) - len(names[RemovesCaller]) - len(names[Accepted])
	survives := result.Require("The application recovers from each single failure within %v", bound)
	switch {
	case len(names[NotSurvived]) > 0:
		survives.Fail("The application does not survive %d of %d failures. If that is intended, add --accept %s",
			len(names[NotSurvived]), tried, wording.ShellWord(strings.Join(names[NotSurvived], ",")))
	case len(names[Inconclusive]) > 0:
		survives.Miss("There is no result for %d of %d failures.", len(names[Inconclusive]), tried)
	case tried == 0:
		survives.Miss("No failure was tried. Call from another zone or region, or select other kinds of failure.")
	case !hitServing:
		survives.Miss("The failures hit only standbys, or nothing that the application uses. " +
			"Call from another zone or region, or select other kinds of failure.")
	default:
		survives.Observe("The application survives %d of %d failures.", tried, tried)
	}
	var others []string
	for _, kind := range Kinds {
		if !slices.Contains(only, kind) {
			others = append(others, string(kind))
		} else if !triedKinds[kind] {
			survives.Miss("No failure of the kind %s was tried: none is on the request's path, or each removes the caller.", kind)
		}
	}
	if len(only) > 0 && len(others) > 0 {
		result.Exclude("These kinds of failure: %s.", strings.Join(others, ", "))
	}
	// The table shows these two groups.
	if len(names[RemovesCaller]) > 0 {
		result.AddLimit("The failures that remove the caller: %s. Try them with another --from.", strings.Join(names[RemovesCaller], ", "))
	}
	if len(names[Accepted]) > 0 {
		result.AddLimit("The accepted failures: %s.", strings.Join(names[Accepted], ", "))
	}
	result.AddLimit("Several failures at once, partial failures, and the return after a failure.")
	return result
}
