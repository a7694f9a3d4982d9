package apifile

import (
	"slices"
	"strconv"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// placeholder matches ${NAME}. The name can contain further placeholders, as in ${self:custom.${opt:stage}.vpce}.
var placeholder = pattern.Lazy(`\$\{((?:[^{}\n]|\{(?:[^{}\n]|\{[^{}\n]*\})*\})+)\}`)

// awsVariable matches the names that AWS itself replaces: the variables of IAM, stage variables, and the literals of Fn::Sub.
var awsVariable = pattern.Lazy(`^([*?$]$|!|stageVariables\.|[\w./-]+:[^:])`)

// placeholdersIn returns the distinct names of the placeholders in a text, for which a tool must supply values.
func placeholdersIn(text []byte) (names []string) {
	isListed := map[string]bool{}
	for _, match := range placeholder().FindAllSubmatch(text, -1) {
		name := string(match[1])
		if !isListed[name] && (!awsVariable().MatchString(name) || serverlessVariable().Match(match[0])) {
			isListed[name] = true
			names = append(names, name)
		}
	}
	return names
}

// Placeholders returns the names of the placeholders that the policy still contains, as the file's text spells them. If Find
// could not parse the text, it returns all of the file's placeholders. It returns none for a format that is never accepted.
func (p Policy) Placeholders() []string {
	names := placeholdersIn(p.source)
	if p.JSON == nil {
		return names
	}
	inPolicy := map[string]bool{}
	for _, name := range placeholdersIn(p.JSON) {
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
