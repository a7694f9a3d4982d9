package standin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/pattern"
)

// A provider passes errors on only as text. These patterns match the forms in which versions 2 and 1 of AWS's SDK
// report a response.
var (
	notImplemented = pattern.Lazy(`(StatusCode|\tstatus code): 501,`)
	// beforeErrorCode ends where the response's own code and message begin.
	beforeErrorCode = pattern.Lazy(`(?s)^.*?StatusCode: \d+, (\w+ID: [^,]*, )*(api error )?`)
)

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
		reason := beforeErrorCode().ReplaceAllString(textOf(d), "")
		r.Errors = append(r.Errors, reason)
		if notImplemented().MatchString(textOf(d)) {
			r.IsUnsupported = true
		} else if !isFutileSearch && !p.containsMadeUp(reason) && !p.containsMadeUp(culprit(d, config)) {
			return nil
		}
	}
	return r
}

// parentArguments maps types that Postern usually creates to the argument with which other resources name them.
var parentArguments = map[string]string{
	"aws_lambda_function": "function_name", "aws_iam_role": "role", "aws_s3_bucket": "bucket",
	"aws_cloudwatch_log_group": "log_group_name",
}

// adopt starts the record of a stand-in if a resource belongs to another stand-in, and else returns nil. The provider
// would wait for minutes for such a parent to appear, and then fail.
func (p *proxy) adopt(kind string, config object) (*Record, error) {
	all, err := p.Records.All()
	for _, parent := range all {
		argument := parentArguments[parent.Type]
		if kind != parent.Type && slices.Contains(parent.Names, stringOf(config[argument])) {
			return &Record{Type: kind, Arguments: asJSON(config), Errors: []string{"its " + argument + " names a stand-in"}}, nil
		}
	}
	return nil, err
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
