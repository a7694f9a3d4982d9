package policy

import "strings"

const (
	// shortForm is the prefix that stands for the API to which the policy is attached.
	shortForm     = "execute-api:/"
	invokeService = "execute-api"
)

// cutShortForm returns the path of a resource that is written as execute-api:/stage/VERB/path instead of as a
// full ARN. The slash before the stage is optional. ok is false for any other resource.
func cutShortForm(text string) (path string, ok bool) {
	rest, ok := strings.CutPrefix(text, invokeService+":")
	// Require a slash or a star, so that an action name such as execute-api:Invoke is not mistaken for a
	// resource.
	if !ok || !strings.ContainsAny(rest, "/*") {
		return text, false
	}
	return strings.TrimPrefix(rest, "/"), true
}

func isShortFormResource(text string) bool {
	_, short := cutShortForm(text)
	return short
}

// shortFormHead matches the ARN of any API, up to the slash after its ID.
var shortFormHead = func() *arnHead {
	h := parseARNHead("*:*:" + invokeService)
	h.parts = append(h.parts, arnHeadPart{matchAllPattern, '/'})
	return h
}()

// hasVariableInARNHead reports whether an ARN pattern contains "${" before its fifth colon. IAM allows
// policy variables only after that colon.
func hasVariableInARNHead(text string) bool {
	head, _, _ := splitARNHead(text)
	return !isShortFormResource(text) && strings.Contains(head, "${")
}

// resourceSet is a Resource or NotResource element.
type resourceSet struct {
	negated bool
	patternSet
}

func (c *compiler) compileResources(e *element) resourceSet {
	s := resourceSet{negated: e.negated}
	s.patterns = make([]pattern, 0, len(e.values))
	for _, v := range e.values {
		if p, ok := c.compileResource(v.text); ok {
			s.add(p, v.text)
		}
	}
	s.buildIndex()
	return s
}

// compileResource compiles one resource. It returns false if the resource can match no request.
func (c *compiler) compileResource(text string) (pattern, bool) {
	if path, ok := cutShortForm(text); ok {
		p := parsePattern(path, true, c.variables)
		p.head = shortFormHead
		return p, true
	}
	head, _, whole := splitARNHead(text)
	switch {
	case text == "*":
		return matchAllPattern, true
	case c.variables && strings.Contains(head, "${"):
		return pattern{}, false
	case whole:
		return c.compileARN(text)
	}
	// The last star of an incomplete ARN also matches the missing parts.
	return pattern{head: c.sharedARNHead(head), prefixOnly: true}, strings.HasSuffix(head, "*")
}

// onlyPrefix returns the text of a set that is one pattern of the form "text*", as in most policies. s may be nil.
func (s *resourceSet) onlyPrefix() (string, bool) {
	if s == nil || s.negated || len(s.patterns) != 1 || !s.patterns[0].prefixOnly || s.patterns[0].head != nil {
		return "", false
	}
	return s.patterns[0].prefix, true
}

func (s *resourceSet) match(r *Request) bool {
	return s.matchAny(unsafeString(r.Resource), &memo{request: r}) != s.negated
}
