package apifile

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// serverlessVariable matches the start of a value that the Serverless Framework substitutes.
var serverlessVariable = pattern.Lazy(`\$\{\s*((self|opt|env|param|sls|ssm|cf|file)[:(.]|\w+\(|aws:(accountId|region)\b)[^}"]{0,100}\}?`)

// commandVariable matches a variable whose value comes from the command that deploys a project, and not from the project.
var commandVariable = pattern.Lazy(`^\$\{\s*(opt|sls|aws):[^$]*$`)

// stageVariable matches a variable for the stage, such as ${opt:stage}. A stage's name contains no dot, so it is one key in a
// path.
var stageVariable = pattern.Lazy(`\$\{\s*(opt:|sls:|self:provider\.)stage\s*(,[^{}]*)?\}`)

// variableSource matches the name of the source from which a variable, or its fallback, takes a value.
var variableSource = pattern.Lazy(`[{,]\s*(\w+)(:[^:]|[(.])`)

// fileVariable matches the start of a variable that includes a file.
var fileVariable = pattern.Lazy(`(\$\{|,)\s*file\([^}"]{0,100}\}?`)

// anyVariable is like serverlessVariable, but also matches the sources that plugins add. It therefore matches IAM's policy
// variables too.
var anyVariable = pattern.Lazy(`\$\{\s*(ssm\.|cf\.|\w+\(|\w+:[^:])[^}]{0,100}\}?`)

// referenceStart matches the constant prefix of a reference within the file. In ${self:custom.${env:A}}, it captures self,
// "custom." and the $ of the nested variable.
var referenceStart = pattern.Lazy(`[{,]\s*(self|param):([\w.*-]*)(\$?)`)

// fallback matches a variable's default value, as in ${env:KEY, 'secret'}. Messages omit that value, because it may be a
// secret.
var fallback = pattern.Lazy(`,.*`)

// ownVariable matches a reference to another value in the same file.
var ownVariable = pattern.Lazy(`\$\{\s*self:([\w.-]+)\s*\}`)

// resolved returns the referenced value if v consists of a single reference such as ${self:custom.a}. It returns any other
// value unchanged.
func resolved(root, v *document.Value) *document.Value {
	for range maxExpansions {
		match := ownVariable().FindStringSubmatch(textOf(v))
		if match == nil || match[0] != v.Text {
			break
		}
		target := root
		for key := range strings.SplitSeq(match[1], ".") {
			target = target.Get(key)
		}
		v = cmp.Or(target, v)
	}
	return v
}

// hasOutsideSource reports whether a variable in a text can take a value from anywhere but the file and the command line.
func hasOutsideSource(text string) bool {
	return slices.ContainsFunc(variableSource().FindAllStringSubmatch(text, -1), func(match []string) bool {
		return !slices.Contains([]string{"self", "param", "opt", "sls", "aws"}, match[1])
	})
}

// sourcesOf returns the parts of the file from which the variables in a text may take their values, by their locations.
func sourcesOf(root *document.Value, text string) map[string]*document.Value {
	sources := map[string]*document.Value{}
	// Replace each variable for the stage with a wildcard, because the stage's name can be any key. Append the replaced
	// variables to the text, because their default values can contain further references.
	text = stageVariable().ReplaceAllString(text, "*") + strings.Join(stageVariable().FindAllString(text, -1), "")
	for _, match := range referenceStart().FindAllStringSubmatch(text, -1) {
		path := match[2] + strings.Replace(match[3], "$", "*", 1)
		paths := []string{path}
		if match[1] == "param" {
			paths = []string{"params.*." + path, "stages.*.params." + path}
		}
		for _, path := range paths {
			addSources(sources, "", root, path)
		}
	}
	return sources
}

// addSources adds the values at a path below v. If the path passes through a list or a variable, it adds that whole list or
// variable.
func addSources(sources map[string]*document.Value, location string, v *document.Value, path string) {
	if path == "" || v.Kind == document.List || strings.HasPrefix(v.Text, "${") {
		sources[location] = v
		return
	}
	name, rest, _ := strings.Cut(path, ".")
	if prefix, _, isPattern := strings.Cut(name, "*"); isPattern {
		name = prefix + "*"
	}
	for _, f := range v.Fields {
		if matchesKey(name, f.Key) {
			addSources(sources, locationBelow(location, f.Key), f.Value, rest)
		}
	}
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
