package policy

import (
	"cmp"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// serverlessVariable matches the start of a value that the Serverless Framework substitutes.
var serverlessVariable = pattern.Lazy(`\$\{\s*((self|opt|env|param|sls|ssm|cf|file)[:(.]|aws:(accountId|region)\b)[^}"]{0,100}\}?`)

// commandVariable matches a variable whose value comes from the command that deploys a project, and not from the project.
var commandVariable = pattern.Lazy(`^\$\{\s*(opt|sls|aws):[^$]*$`)

// fileVariable matches the start of a variable that includes a file.
var fileVariable = pattern.Lazy(`\$\{\s*file\([^}"]{0,100}\}?`)

// ownVariableStart matches the start of any reference to the same file, which may contain further variables.
var ownVariableStart = pattern.Lazy(`\$\{\s*self:`)

// ownVariable matches a reference to another value in the same file.
var ownVariable = pattern.Lazy(`\$\{\s*self:([\w.-]+)\s*\}`)

// resolved follows a value that is only one such reference. It returns any other value unchanged.
func resolved(root, v *document.Value) *document.Value {
	match := ownVariable().FindStringSubmatch(textOf(v))
	if match == nil || match[0] != v.Text {
		return v
	}
	target := root
	for key := range strings.SplitSeq(match[1], ".") {
		target = target.Get(key)
	}
	return cmp.Or(target, v)
}

// These limits end the expansion of references that refer to each other.
const (
	maxExpansions   = 5
	maxExpandedSize = 16 << 10
)

// expanded replaces the references to the file's own scalars in a text.
func expanded(root *document.Value, text string) string {
	added := 0
	for range maxExpansions {
		text = ownVariable().ReplaceAllStringFunc(text, func(reference string) string {
			value := resolved(root, &document.Value{Text: reference}).Text
			if added += len(value); value == "" || added > maxExpandedSize {
				return reference
			}
			return value
		})
	}
	return text
}

// valueOf returns the expanded text of a scalar or of a call of a CloudFormation function. For other values, it returns an empty string.
func valueOf(root, v *document.Value) string {
	if v = resolved(root, v); v.CallsFunction() {
		return expanded(root, v.Canonical())
	}
	return expanded(root, textOf(v))
}

// textsOf returns valueOf for each item of a list. A value that stands for a whole list counts as one item.
func textsOf(root, list *document.Value) (all []string) {
	if list.IsNull() {
		return nil
	}
	if whole := valueOf(root, list); whole != "" {
		return []string{whole}
	}
	for _, item := range resolved(root, list).Items {
		all = append(all, valueOf(root, item))
	}
	return all
}
