package diff

import (
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// judge holds both policies in compiled form, to check the search's example requests with the same
// evaluator that edges use.
type judge struct {
	given    *given
	old, new compiled
}

// compiled holds a policy's programs, which are nil if there is no policy. named is also nil without an Attachment.
type compiled struct{ whole, named *policy.Program }

func newJudge(g *given, old, new *policy.Document) (*judge, error) {
	before, err := g.compile(old)
	if err != nil {
		return nil, err
	}
	after, err := g.compile(new)
	return &judge{g, before, after}, err
}

func (g *given) compile(d *policy.Document) (c compiled, err error) {
	switch {
	case d == nil:
	case g.attached:
		c.whole, err = policy.CompileIdentity(d)
	default:
		c.whole, err = policy.Compile(d)
		if err == nil && g.attachment != nil {
			c.named, err = policy.CompileNamed(d)
		}
	}
	return c, err
}

func (j *judge) decide(c compiled, r *policy.Request) (Outcome, grade) {
	out := Outcome{Decision: c.whole.Eval(r)}
	if out.Statement >= 0 {
		out.Sid = c.whole.Document().Sid(out.Statement)
	}
	switch {
	case c.whole == nil:
		out.NoPolicy = j.given.attachment != nil
		return out, noPolicy
	case out.Effect == policy.ExplicitDeny:
		return out, denied
	case out.Effect == policy.Silent:
		return out, unmentioned
	case out.Delegated:
		return out, allowedByAccount
	case c.named.Eval(r).Effect == policy.Allow:
		return out, allowedByName
	}
	return out, allowedDirectly
}

// replay evaluates a request with both policies. It returns nil unless their decisions differ in the direction d.
func (j *judge) replay(q *policy.Query, d *direction) *Witness {
	r, err := q.Request()
	if err != nil {
		return nil
	}
	old, from := j.decide(j.old, r)
	changed, to := j.decide(j.new, r)
	when, ok := d.shows(j.given, r.Principal, from, to)
	if !ok {
		return nil
	}
	return &Witness{Request: *q, Old: old, New: changed, When: when}
}

// witness builds an example request from the values that the search chose, and simplifies it. It returns
// nil if the two policies turn out not to differ on that request in the direction d.
func (c *comparison) witness(p *problem, m mode, values []*value, d *direction) *Witness {
	q := c.query(p, values)
	s := shortening{given: c.given, mode: m, shows: func(q *policy.Query) bool { return c.judge.replay(q, d) != nil }}
	first := c.judge.replay(q, d)
	if first == nil {
		return nil
	}
	if d.statement != nil {
		// A simpler request must still be an example of the same statement.
		s.shows = func(q *policy.Query) bool { return first.hasStatementsOf(c.judge.replay(q, d)) }
	}
	s.caller(q)
	s.partition(q)
	if m == loose && c.given.scope != apiCalls {
		s.otherService(q, examplesOf(c.new, c.old))
	}
	if isAPIResource(q.Resource) {
		s.resource(q)
	}
	s.context(q)
	w := c.judge.replay(q, d)
	if w != nil {
		// Only an API call can be marked Hypothetical. That mark means that no edge would receive such a
		// request, which is meaningless for other services.
		w.Hypothetical = m == loose && (c.given.scope == apiCalls || isAPIAction(q.Action))
	}
	return w
}

// query builds an example request from the value that the search chose for each part of the request, and
// from the parts that Options.Given fixes.
func (c *comparison) query(p *problem, values []*value) *policy.Query {
	q := &policy.Query{
		Action:   values[dimAction].texts[0],
		Resource: values[dimResource].texts[0],
		Account:  c.given.query.Account,
		Context:  map[string]policy.Values{},
	}
	for _, known := range []string{policy.DefaultAction, invalidateCache, "execute-api:ManageConnections"} {
		if strings.EqualFold(q.Action, known) {
			q.Action = known
		}
	}
	if c.given.query.Action != "" {
		q.Action = c.given.query.Action
	}
	for name, v := range c.given.query.Context {
		q.Context[keyName(name)] = v
	}
	if v := values[dimCaller]; v.space > 0 {
		k := &callerKinds[v.space-1]
		q.Principal = k.text("arn", v.texts[0])
		if strings.HasSuffix(k.name, " id") {
			q.Context["aws:userid"] = policy.Values{k.text("aws:userid", v.texts[0])}
		}
	}
	for name, dim := range p.byName {
		if _, fixed := c.given.fixed(name); !fixed && (len(values[dim].texts) > 0 || implied(name)) {
			q.Context[p.keyName(name)] = slices.Clone(values[dim].texts)
		}
	}
	return q
}

// keyName returns a key as AWS spells it.
func keyName(key string) string {
	if k, ok := policy.LookupKey(key); ok {
		return k.String()
	}
	return key
}

// keyName returns a key as AWS spells it, or else as the policies do.
func (p *problem) keyName(key string) string {
	if name := p.names[key]; name != "" {
		return keyName(name)
	}
	return keyName(key)
}

// shortening simplifies an example request step by step, for example by dropping condition keys. It keeps a
// step only if shows confirms that the two policies still decide the request differently.
type shortening struct {
	given *given
	mode  mode
	shows func(*policy.Query) bool
}

// caller makes the example request anonymous, if the two policies still decide it differently afterward.
func (s *shortening) caller(q *policy.Query) {
	if _, id := q.Context["aws:userid"]; id || q.Principal == "" || s.given.query.Principal != "" || s.given.signed() {
		return
	}
	needsCaller := func(k string) bool { return shapeOf(strings.ToLower(k)).authenticated }
	if s.mode != loose && slices.ContainsFunc(slices.Collect(maps.Keys(q.Context)), needsCaller) {
		return
	}
	other := *q
	other.Principal = ""
	if s.shows(&other) {
		*q = other
	}
}

// partition changes the partition in the caller's ARN to "aws", if the two policies still decide the
// request differently afterward.
func (s *shortening) partition(q *policy.Query) {
	parts := strings.SplitN(q.Principal, ":", 3)
	if len(parts) < 3 || parts[0] != "arn" || s.given.query.Principal != "" {
		return
	}
	other := *q
	other.Principal = "arn:aws:" + parts[2]
	if s.shows(&other) {
		*q = other
	}
}

// resource replaces the parts of the resource ARN, one at a time, with familiar values such as us-east-1
// and prod/GET/pets. It keeps each replacement if the two policies still decide the request differently.
func (s *shortening) resource(q *policy.Query) {
	if s.given.query.Resource != "" {
		return
	}
	try := func(resource string) {
		other := *q
		other.Resource = resource
		if strings.HasPrefix(resource, s.given.under) && s.shows(&other) {
			*q = other
		}
	}
	for i, part := range []string{1: "aws", 3: exampleRegion, 4: exampleAccount} {
		if arn := strings.SplitN(q.Resource, ":", 6); part != "" && arn[i] != part {
			arn[i] = part
			try(strings.Join(arn, ":"))
		}
	}
	example := strings.SplitN(exampleRest, "/", 4)
	for i := range example {
		arn := strings.SplitN(q.Resource, ":", 6)
		if rest := strings.SplitN(arn[5], "/", 4); len(rest) == len(example) && rest[i] != example[i] {
			rest[i] = example[i]
			arn[5] = strings.Join(rest, "/")
			try(strings.Join(arn, ":"))
		}
	}
}

// through lists the condition keys that describe the network from which a call comes. When an example
// request is simplified, shortening.context tries to remove them all at once.
var through = []policy.Key{policy.KeySourceVpc, policy.KeySourceVpce, policy.KeyVpcSourceIP, policy.KeySourceIP}

// otherValues lists test values for condition keys that real API calls always have. Such a key is omitted
// from an example request only if the two policies also differ with each of these values.
var otherValues = map[string][]string{
	"aws:CurrentTime":     {"2000-01-01T00:00:00Z", "2030-06-15T12:34:56Z", "2099-12-31T23:59:59Z"},
	"aws:SecureTransport": {"true", "false"},
	"aws:SourceVpc":       {"vpc-0", "vpc-zzz"},
	"aws:SourceVpce":      {"vpce-0", "vpce-zzz"},
	"aws:VpcSourceIp":     {"10.0.0.1", "203.0.113.77"},
	"aws:SourceIp":        {"10.0.0.1", "203.0.113.77"},
}

// context removes the condition keys, and the values of multivalued keys, that are not needed for the two
// policies to decide the request differently.
func (s *shortening) context(q *policy.Query) {
	without := func(keys ...string) policy.Query {
		other := *q
		other.Context = maps.Clone(q.Context)
		for _, k := range keys {
			delete(other.Context, k)
		}
		return other
	}
	for _, key := range slices.Sorted(maps.Keys(q.Context)) {
		if _, fixed := s.given.fixed(strings.ToLower(key)); fixed {
			continue
		}
		other := without(key)
		if s.shows(&other) && (s.mode == loose || !s.matters(q, key)) {
			*q = other
			continue
		}
		for len(q.Context[key]) > 1 {
			list := q.Context[key]
			// Find the first value that can be removed while the two policies still decide the request
			// differently.
			i := slices.IndexFunc(list, func(v string) bool {
				other.Context[key] = slices.DeleteFunc(slices.Clone(list), func(w string) bool { return w == v })
				return s.shows(&other)
			})
			if i < 0 {
				break
			}
			q.Context[key] = slices.DeleteFunc(slices.Clone(list), func(w string) bool { return w == list[i] })
		}
	}
	if s.mode == loose {
		return
	}
	var keys []string
	for _, k := range through {
		if _, fixed := s.given.fixed(strings.ToLower(k.String())); fixed {
			return
		}
		keys = append(keys, k.String())
	}
	if other := without(keys...); s.shows(&other) {
		*q = other
	}
}

// matters reports whether the policies stop differing on q if the key is given one of the test values in
// otherValues.
func (s *shortening) matters(q *policy.Query, key string) bool {
	other := *q
	other.Context = maps.Clone(q.Context)
	return slices.ContainsFunc(otherValues[key], func(v string) bool {
		other.Context[key] = policy.Values{v}
		return !s.shows(&other)
	})
}
