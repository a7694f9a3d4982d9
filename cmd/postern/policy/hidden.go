package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apifile"
	"github.com/posternhq/postern/internal/display/wording"
)

// whyHidden explains why placeholders may hide a difference between two policies that were found equal. It returns "" if
// they cannot.
func (in *inputs) whyHidden(old, changed policyFile) string {
	for _, reference := range in.values.Used() {
		if locations := apifile.ChangedSources(old.Attachment, changed.Attachment, reference); len(locations) > 0 {
			return fmt.Sprintf("--var gives %s one value in both files, but the files differ in %s, from which that value comes; "+
				"pass the output of `serverless print` for each file", reference, wording.ShortList(locations))
		}
	}
	if names := apifile.ChangedLookups(old.Attachment, changed.Attachment); len(names) > 0 {
		return fmt.Sprintf("the files differ in %s, from which the policies take a value; "+
			"pass the policies with their real values, as `aws apigateway get-rest-api` prints them", wording.ShortList(names))
	}
	if !old.hasTypedPlaceholder() && !changed.hasTypedPlaceholder() || apifile.SameStatements(old.Policy, changed.Policy) {
		return ""
	}
	placeholders := slices.Concat(old.Placeholders(), changed.Placeholders())
	slices.Sort(placeholders)
	return "the statements differ, and a placeholder may hide the effect; " + askForValues(slices.Compact(placeholders))
}

// hasTypedPlaceholder reports whether a condition other than a comparison of strings has a placeholder, as in ArnEquals
// with "${role}". That text is not an ARN, so the condition never holds. For strings, the comparison of policies treats a
// placeholder as an unknown value.
func (f policyFile) hasTypedPlaceholder() bool {
	hasPlaceholder := func(value string) bool { return len(apifile.PlaceholdersIn([]byte(value))) > 0 }
	for i := 0; f.doc != nil && i < f.doc.Statements(); i++ {
		for _, c := range f.doc.View(i).Conditions {
			if !strings.HasPrefix(c.Operator, "String") && slices.ContainsFunc(c.Values, hasPlaceholder) {
				return true
			}
		}
	}
	return false
}
