package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
)

// given holds the facts that are fixed for all requests in a comparison.
type given struct {
	query     policy.Query
	under     string
	anonymous bool
	// attached is true for identity policies. These are attached to the caller, so the caller is never
	// anonymous.
	attached bool
	scope    scope
	// attachment is nil unless the comparison is about access under a resource policy or an endpoint policy.
	attachment *Attachment
	// realResources holds the formats of the ARNs that real callers of APIs use. It is nil without Options.Attachment.
	realResources []string
	// kind and caller describe the principal of Options.Given, if it has one: its index in callerKinds and
	// its encoded form.
	kind   int
	caller string
	// context is keyed by lower-case condition key. An empty list means that the key is absent.
	context map[string][]string
	// languages caches, by name, the automata that match string formats and wildcard patterns. All searches
	// of one comparison reuse them.
	languages map[string]language
}

// language returns the cached automaton with this name. On first use, it calls made to build the automaton.
func (g *given) language(name string, made func() language) language {
	if l, ok := g.languages[name]; ok {
		return l
	}
	l := made()
	g.languages[name] = l
	return l
}

func (g *given) shape(forms ...string) language {
	return g.language("shape "+strings.Join(forms, " "), func() language { return shape(forms...) })
}

// beginsARN reports whether text can be the beginning of the ARN of an API's
// resource.
func beginsARN(text string) bool {
	parts := strings.SplitN(text, ":", 4)
	for i, want := range []string{0: "arn", 2: "execute-api"} {
		if want == "" || i >= len(parts) {
			continue
		}
		// The last part may be incomplete.
		if whole := i < len(parts)-1; whole && parts[i] != want || !strings.HasPrefix(want, parts[i]) {
			return false
		}
	}
	return true
}

func newGiven(o *Options) (*given, error) {
	g := &given{under: o.Under, anonymous: o.Anonymous, context: map[string][]string{}, languages: map[string]language{}}
	if !beginsARN(o.Under) {
		return nil, fmt.Errorf("under %q: not the beginning of an API's ARN; write arn:aws:execute-api:REGION:ACCOUNT:API/STAGE/", o.Under)
	}
	defer g.fixAPIKeys()
	if o.Given == nil {
		return g, nil
	}
	g.query = *o.Given
	if g.query.Resource != "" && g.query.Resource != "*" && !(&policy.Request{}).SetResource(g.query.Resource) {
		return nil, fmt.Errorf("given resource %q: not an ARN", g.query.Resource)
	}
	for name, values := range g.query.Context {
		key := strings.ToLower(name)
		if key == "aws:referer" || key == "aws:useragent" {
			joined := strings.Join(values, ",")
			if values = nil; joined != "" {
				values = []string{joined}
			}
		}
		if _, twice := g.context[key]; twice {
			return nil, fmt.Errorf("given context: duplicate key %s", key)
		}
		g.context[key] = values
	}
	if p := g.query.Principal; p != "" {
		kind, text, ok := encode(p)
		if !ok {
			return nil, fmt.Errorf("given principal %q: not the ARN of a caller", p)
		}
		g.kind, g.caller = kind, text
	}
	// aws:CurrentTime and aws:EpochTime describe the same instant, so derive the second from the first, as
	// Query.Request does.
	if now := g.context[currentTime]; len(now) == 1 {
		at, err := time.Parse(time.RFC3339, now[0])
		exact := err == nil && at.Nanosecond() == 0
		if exact {
			g.context[currentTime] = []string{isoText(at.Unix())}
		}
		if _, ok := g.context[epochTime]; !ok {
			g.context[epochTime] = nil
			if exact {
				g.context[epochTime] = []string{epochText(at.Unix())}
			}
		}
	}
	return g, nil
}

// fixAPIKeys sets aws:RequestedRegion and aws:ResourceAccount from the API's ARN, if the comparison is
// limited to one API. It keeps any value that the given context already has.
func (g *given) fixAPIKeys() {
	prefix, known := g.api()
	if !known || !isAPIResource(prefix) {
		return
	}
	parts := strings.Split(prefix, ":")
	for key, value := range map[string]string{"aws:requestedregion": parts[3], "aws:resourceaccount": parts[4]} {
		if _, stated := g.context[key]; !stated && value != "" {
			g.context[key] = []string{value}
		}
	}
}

func (g *given) fixed(key string) ([]string, bool) {
	values, ok := g.context[key]
	return values, ok
}

// api returns the common prefix of all resources, up to the slash after the API
// id, if it is known.
func (g *given) api() (string, bool) {
	for _, s := range []string{g.query.Resource, g.under} {
		if parts := strings.SplitN(s, ":", 6); len(parts) == 6 {
			if id, _, ok := strings.Cut(parts[5], "/"); ok {
				return strings.Join(parts[:5], ":") + ":" + id + "/", true
			}
		}
	}
	return "", false
}

func everywhere() [numModes]bool { return [numModes]bool{true, true, true} }

func one(name string, s *space) *dimension {
	s.texts = true
	if s.in == ([numModes]bool{}) {
		s.in = everywhere()
	}
	return &dimension{name: name, spaces: []*space{s}, memo: map[string]*value{}}
}

func exact(text string) *base {
	return &base{languages: []language{newGlobs([][]item{exactly(text)})}, first: []string{text}}
}

// actions describes the actions that the search can choose from. They are in lower case, because actions
// are not case-sensitive.
func (g *given) actions() *dimension {
	if a := g.query.Action; a != "" {
		return one("action", &space{stated: exact(strings.ToLower(a))})
	}
	invoke := strings.ToLower(policy.DefaultAction)
	stated := &base{
		languages: []language{g.shape("execute-api:{l+}")},
		first:     []string{invoke, "execute-api:invalidatecache", "execute-api:manageconnections"},
	}
	switch g.scope {
	case allServices:
		stated = &base{languages: []language{g.shape("{a+}:{a+}")}, first: []string{strings.ToLower(exampleAction)}}
	case roleAssumptions:
		stated = &base{languages: []language{g.shape("sts:{a+}")}, first: []string{"sts:assumerole"}}
	}
	edge := exact(invoke)
	if g.realResources != nil {
		edge.languages = []language{g.shape(invoke, strings.ToLower(invalidateCache))}
	}
	return one("action", &space{edge: edge, stated: stated})
}

// admits reports whether a request with this action and resource is among those to compare.
func (g *given) admits(action, resource string) bool {
	switch {
	case g.query.Action != "" && action != g.query.Action:
		return false
	case g.query.Resource != "" && resource != g.query.Resource:
		return false
	case g.scope == roleAssumptions:
		return serviceOfAction(action) == "sts" && resource == cmp.Or(g.query.Resource, exampleRole)
	}
	return isAPIAction(action) == isAPIResource(resource) && strings.HasPrefix(resource, g.under)
}

// signed reports whether all callers are authenticated.
func (g *given) signed() bool { return g.attached || g.scope == roleAssumptions }

// exampleRest is the last part of the ARN (API ID, stage, method and path) in example requests for which
// any resource will do.
const exampleRest = "abcde12345/prod/GET/pets"

func (g *given) resources() *dimension {
	if r := g.query.Resource; r != "" {
		return one("resource", &space{stated: exact(r)})
	}
	if g.scope == roleAssumptions {
		return one("resource", &space{stated: exact(exampleRole)})
	}
	var forms []string
	for _, partition := range []string{"aws", "aws-cn", "aws-us-gov"} {
		for _, verb := range verbs {
			forms = append(forms, "arn:"+partition+":execute-api:{r+}:{d12}:{k10}/{s+}/"+verb+"/{p*}")
		}
	}
	s := &space{
		edge: &base{
			languages: []language{g.shape(forms...)},
			first:     []string{"arn:aws:execute-api:us-east-1:" + exampleAccount + ":" + exampleRest},
		},
		stated: &base{languages: []language{g.shape(apiARN)}},
	}
	if g.hasOnlyRealCalls() {
		s.stated.languages = []language{g.shape(g.realResources...)}
	}
	if g.scope == allServices {
		// Actions such as ec2:DescribeVpcs have the resource "*", which only the pattern "*" matches.
		s.stated.languages = []language{g.shape("arn:{n+}:{n+}:{n*}:{n*}:{t*}", "*")}
	}
	if g.under != "" {
		prefix := newGlobs([][]item{append(exactly(g.under), item{kind: itemStar, class: anyClass, any: true})})
		for _, b := range []*base{s.edge, s.stated} {
			b.languages = append(b.languages, prefix)
		}
		parts := strings.SplitN(exampleRest, "/", 4)
		if i := strings.Count(g.under, "/"); i < len(parts) && strings.HasSuffix(g.under, "/") {
			s.edge.first = []string{g.under + strings.Join(parts[i:], "/")}
		}
	}
	s.stated.first = s.edge.first
	if g.scope == allServices {
		s.stated.first = []string{"arn:aws:s3:::example"}
	}
	return one("resource", s)
}

func (g *given) callers(ids bool) *dimension {
	d := newCallers(ids, g.shape)
	if g.signed() {
		d.spaces[0].in = [numModes]bool{}
	}
	for i, k := range callerKinds {
		// Skip AWS services and identity providers as callers. They never call an API, and they have no
		// identity policies.
		if k.external && (g.scope == apiCalls || g.attached) {
			d.spaces[i+1].in = [numModes]bool{}
		}
	}
	switch {
	case g.query.Principal != "":
		for i, s := range d.spaces {
			s.in = [numModes]bool{}
			if i == 0 {
				continue
			}
			s.edge = nil
			switch name := callerKinds[i-1].name; {
			case i-1 == g.kind:
				s.in, s.stated = everywhere(), exact(g.caller)
			case ids && name == callerKinds[g.kind].name+" with id":
				s.in, s.stated = everywhere(), &base{languages: []language{newGlobs([][]item{g.withID()})}}
			}
		}
	case g.anonymous:
		for _, s := range d.spaces[1:] {
			s.in = [numModes]bool{}
		}
	}
	return d
}

// withID returns a wildcard pattern that matches the caller in Options.Given with any unique ID
// (aws:userid). The search encodes a caller as a string of NUL-separated pieces. The ID is the fourth piece
// for a role session, and the last piece for other callers.
func (g *given) withID() []item {
	pieces := strings.Split(g.caller, string(separator))
	id := []item{{kind: itemOne, class: classes['t']}, {kind: itemStar, class: classes['t']}}
	at := len(pieces)
	if callerKinds[g.kind].name == "session" {
		at = 3
	}
	var out []item
	for i, piece := range slices.Insert(pieces, at, "") {
		if i > 0 {
			out = append(out, item{kind: itemRune, r: separator})
		}
		if i == at {
			out = append(out, id...)
		} else {
			out = append(out, exactly(piece)...)
		}
	}
	return out
}
