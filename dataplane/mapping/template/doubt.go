package template

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

// members lists the valid properties and methods of $input and $util, so that misspellings can be reported
// when a template is parsed. A method's name ends with its number of arguments, as in json/1.
var members = map[int][]string{
	slotInput: {"body", "json/1", "path/1", "params/1", "params/0", "getBody/0"},
	slotUtil:  {"escapeJavaScript/1", "parseJson/1", "urlEncode/1", "urlDecode/1", "base64Encode/1", "base64Decode/1"},
}

// Doubts returns the references that are probably errors, although they are valid syntax. These are
// references to a member that $input or $util does not have, which always render as empty, and references
// with an invalid JSON path, which fail the call. The result also lists each #macro, which has no effect.
func (t *Template) Doubts() []*Error { return t.doubts }

// check records a warning (see Doubts) for a reference that can never have a value.
func (n *names) check(r *reference) {
	known := members[r.slot]
	if len(known) == 0 || len(r.parts) == 0 || r.parts[0].kind == index {
		return
	}
	if p := &r.parts[0]; slices.Contains(known, p.name) {
		if len(p.args) == 1 && p.path == nil && r.slot == slotInput {
			n.checkPath(p)
		}
		return
	}
	name, arguments, isMethod := strings.Cut(r.parts[0].name, "/")
	switch {
	case arguments == "1":
		name += " with an argument"
	case isMethod:
		name += " with " + arguments + " arguments"
	}
	var shown []string
	for _, member := range known {
		member, _, _ = strings.Cut(member, "/")
		shown = append(shown, member)
	}
	n.doubts = append(n.doubts, &Error{
		int(r.at.line), int(r.at.column),
		fmt.Sprintf("$%s has no %s, so the result is an empty string; it has %s", builtin[r.slot], name, strings.Join(slices.Compact(shown), ", ")),
	})
}

// checkPath records a warning (see Doubts) for a constant JSON path that can't be parsed.
func (n *names) checkPath(p *part) {
	c, _ := p.args[0].(constant)
	text, ok := c.value.(string)
	if !ok || p.name == "params/1" {
		return
	}
	if _, err := jsonpath.Compile(text); err != nil {
		n.doubts = append(n.doubts, &Error{int(p.at.line), int(p.at.column), err.Error() + ", so calls fail here"})
	}
}
