package standin

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/pattern"
)

// failedCall matches the form in which AWS's SDK reports a response: the operation, the HTTP status, and the error.
// A provider passes errors on only as text.
var failedCall = pattern.Lazy(`operation error [^:]+: (\w+), .*?StatusCode: (\d+), (?:\w+ID: [^,]*, )*(?:api error )?(.*)`)

func isError(diagnostic message) bool { return diagnostic.number(diagnosticSeverity) == severityError }

func textOf(diagnostic message) string {
	return strings.TrimSpace(diagnostic.text(diagnosticSummary) + "\n" + diagnostic.text(diagnosticDetail))
}

// excuse starts the record of a stand-in if there are errors, and AWS would have returned none of them: either Postern
// has responded with the status 501, or a made-up value was rejected. Otherwise it returns nil.
func (p *proxy) excuse(kind string, config object, diagnostics []message) *Record {
	if !slices.ContainsFunc(diagnostics, isError) {
		return nil
	}
	r := &Record{Type: kind, Arguments: asJSON(config)}
	// A search for a made-up value finds nothing, and its error need not repeat the value.
	isFutileSearch := strings.HasPrefix(kind, DataPrefix) && p.containsMadeUp(r.Arguments)
	for _, d := range diagnostics {
		if !isError(d) {
			continue
		}
		r.Reason = textOf(d)
		if match := failedCall().FindStringSubmatch(r.Reason); match != nil {
			operation, status, reason := match[1], match[2], match[3]
			r.Operations = append(r.Operations, operation)
			r.Reason = reason
			if status == strconv.Itoa(http.StatusNotImplemented) {
				r.IsUnsupported = true
				continue
			}
		}
		if !isFutileSearch && !p.containsMadeUp(r.Reason) && !p.containsMadeUp(culprit(d, config)) {
			return nil
		}
	}
	return r
}

// containsMadeUp also finds the ARNs of stand-ins whose formats have no room for the mark.
func (p *proxy) containsMadeUp(text string) bool {
	if placeholder.OccursIn(text) {
		return true
	}
	// Without the records, the provider's error stands.
	all, _ := p.Records.All()
	return slices.ContainsFunc(all, func(r *Record) bool { return r.ARN != "" && strings.Contains(text, r.ARN) })
}

// culprit returns the value of the argument that a diagnostic points to, or "".
func culprit(diagnostic message, config object) string {
	steps := diagnostic.get(diagnosticPath).all(pathSteps)
	if len(steps) == 0 {
		return ""
	}
	var value any = config
	for _, step := range steps {
		switch v := value.(type) {
		case object:
			value = v[step.text(stepAttribute)+step.text(stepKey)]
		case []any:
			if i := step.number(stepIndex); i < uint64(len(v)) {
				value = v[i]
			}
		}
	}
	return fmt.Sprint(value)
}
