package apifile

import (
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// placeholder matches ${NAME}. The name can contain further placeholders, as in ${self:custom.${opt:stage}.vpce}.
var placeholder = pattern.Lazy(`\$\{((?:[^{}\n]|\{(?:[^{}\n]|\{[^{}\n]*\})*\})+)\}`)

// awsVariable matches the names that AWS itself replaces: the variables of IAM, stage variables, and the literals of Fn::Sub.
var awsVariable = pattern.Lazy(`^([*?$]$|!|stageVariables\.|[\w./-]+:[^:])`)

// PlaceholdersIn returns the distinct names of the placeholders in a text, for which a tool must supply values.
func PlaceholdersIn(text []byte) (names []string) {
	isListed := map[string]bool{}
	for _, match := range placeholder().FindAllSubmatch(text, -1) {
		name := string(match[1])
		if !isListed[name] && !IncludesFile(string(match[0])) && (!awsVariable().MatchString(name) || serverlessVariable().Match(match[0])) {
			isListed[name] = true
			names = append(names, name)
		}
	}
	return names
}

// IncludesFile reports whether a text has a variable of the Serverless Framework that includes a file.
func IncludesFile(text string) bool { return fileVariable().MatchString(text) }

// Placeholders returns the names of the placeholders that the policy still contains, as the file's text spells them. If Find
// could not parse the text, it returns all of the file's placeholders. It returns none for a format that is never accepted.
func (p Policy) Placeholders() []string {
	names := PlaceholdersIn(p.source)
	if p.JSON == nil {
		return names
	}
	inPolicy := map[string]bool{}
	for _, name := range PlaceholdersIn(p.JSON) {
		inPolicy[strconv.Quote(name)] = true
		inPolicy[`"`+name+`"`] = true
	}
	return slices.DeleteFunc(names, func(name string) bool { return !inPolicy[strconv.Quote(name)] })
}

// substitutionOf returns the string to which a value applies the function Fn::Sub, or nil.
func substitutionOf(v *document.Value) *document.Value {
	if v.Tag != "Sub" {
		v = v.Get("Fn::Sub")
	}
	if v == nil || v.Kind != document.Text {
		return nil
	}
	return v
}

// SameStatements reports whether two policies differ at most in their layout, their Sids, and the order of their lists.
// Only then are they certain to be equal for every value of their placeholders.
func SameStatements(a, b Policy) bool {
	canonicalOf := func(p Policy) string {
		root, _ := document.Parse(p.JSON, len(p.JSON))
		return unordered(root)
	}
	return canonicalOf(a) == canonicalOf(b)
}

// unordered is like document.Value.Canonical, but treats lists as sets, and omits Sids. v may be nil.
func unordered(v *document.Value) string {
	if v == nil || v.Kind != document.List && v.Kind != document.Map {
		return strconv.Quote(textOf(v))
	}
	var parts []string
	for _, item := range v.Items {
		parts = append(parts, unordered(item))
	}
	for _, f := range v.Fields {
		if f.Key != "Sid" {
			parts = append(parts, strconv.Quote(f.Key)+":{"+unordered(f.Value)+"}")
		}
	}
	slices.Sort(parts)
	if parts = slices.Compact(parts); v.Kind == document.Map {
		return "{" + strings.Join(parts, ",") + "}"
	}
	return strings.Join(parts, ",")
}

// ChangedLookups returns the stored parameters and data sources that two policies look up differently. Their placeholders have
// one name in both files, but may stand for different values.
func ChangedLookups(old, changed Attachment) []string {
	return slices.DeleteFunc(differingKeys(old.lookups, changed.lookups), func(name string) bool {
		return old.lookups[name] == "" || changed.lookups[name] == ""
	})
}

// ChangedSources returns the locations at which two files give different values to a Serverless reference such as
// ${self:custom.vpce}. A caller that has replaced the reference with one value for both files has hidden those differences.
func ChangedSources(old, changed Attachment, reference string) []string {
	if old.root == nil || changed.root == nil {
		return nil
	}
	return differingKeys(gapsOfVariables(old.root, reference).uncompared, gapsOfVariables(changed.root, reference).uncompared)
}
