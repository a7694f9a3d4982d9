package diff

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// To search over callers, this package encodes a caller as one string of NUL-separated pieces, such as
// partition, account, path and user name. The pieces have the same order as in the caller's ARN and
// condition keys, so each of those values can be built by selecting pieces (see projection). The anonymous
// caller has no encoding, and is handled as a separate case with index 0.

// callerKind describes one kind of caller, such as an IAM user or a role session. The search encodes each
// caller as a string, and three fields describe those strings. edge lists their formats (see shape) in real
// API calls. stated lists all formats that a policy.Query can express. first lists example strings to try
// before searching.
type callerKind struct {
	name         string
	edge, stated []string
	first        []string
	// facts holds templates that build the caller's own ARN ("arn"), a session's role ("role") and the
	// caller's condition keys. In a template, {i} stands for piece i of the encoded caller.
	facts map[string]string
	// fixed are keys that have the same value for all callers of the kind.
	fixed map[string]string
	// edges is true if this kind of caller can occur in a real API call.
	edges    bool
	external bool // Such callers are services or identity providers, and have a name instead of an ARN.
}

// exampleAccount is the account ID for callers and APIs in example requests, unless a policy requires
// another.
const exampleAccount = "123456789012"

var callerKinds = []callerKind{
	{name: "user",
		edge:   []string{"aws|{d12}||{w+}", "aws|{d12}|{W+}/|{w+}", "aws-cn|{d12}||{w+}", "aws-us-gov|{d12}||{w+}"},
		stated: []string{"{o+}|{d+}||{O+}", "{o+}|{d+}|{u*}/|{O+}"},
		first:  []string{"aws|" + exampleAccount + "||ada"},
		facts: map[string]string{
			"arn": "arn:{0}:iam::{1}:user/{2}{3}", "aws:principalarn": "arn:{0}:iam::{1}:user/{2}{3}",
			"aws:principalaccount": "{1}", "aws:username": "{3}"},
		fixed: map[string]string{"aws:principaltype": "User"}, edges: true},
	{name: "user with id",
		edge:   []string{"aws|{d12}||{w+}|AIDA{U17}", "aws|{d12}|{W+}/|{w+}|AIDA{U17}"},
		stated: []string{"{o+}|{d+}||{O+}|{u+}", "{o+}|{d+}|{u*}/|{O+}|{u+}"},
		first:  []string{"aws|" + exampleAccount + "||ada|AIDAEXAMPLEEXAMPLE123"},
		facts: map[string]string{
			"arn": "arn:{0}:iam::{1}:user/{2}{3}", "aws:principalarn": "arn:{0}:iam::{1}:user/{2}{3}",
			"aws:principalaccount": "{1}", "aws:username": "{3}", "aws:userid": "{4}"},
		fixed: map[string]string{"aws:principaltype": "User"}, edges: true},
	{name: "session",
		edge:   []string{"aws|{d12}|{w+}|{w+}", "aws-cn|{d12}|{w+}|{w+}", "aws-us-gov|{d12}|{w+}|{w+}"},
		stated: []string{"{o+}|{d+}|{O+}|{u+}"},
		first:  []string{"aws|" + exampleAccount + "|dev|ada"},
		facts: map[string]string{
			"arn": "arn:{0}:sts::{1}:assumed-role/{2}/{3}", "role": "arn:{0}:iam::{1}:role/{2}",
			"aws:principalarn": "arn:{0}:iam::{1}:role/{2}", "aws:principalaccount": "{1}"},
		fixed: map[string]string{"aws:principaltype": "AssumedRole"}, edges: true},
	{name: "session with id",
		edge:   []string{"aws|{d12}|{w+}|AROA{U17}|{w+}"},
		stated: []string{"{o+}|{d+}|{O+}|{u+}|{u+}"},
		first:  []string{"aws|" + exampleAccount + "|dev|AROAEXAMPLEEXAMPLE123|ada"},
		facts: map[string]string{
			"arn": "arn:{0}:sts::{1}:assumed-role/{2}/{4}", "role": "arn:{0}:iam::{1}:role/{2}",
			"aws:principalarn": "arn:{0}:iam::{1}:role/{2}", "aws:principalaccount": "{1}", "aws:userid": "{3}:{4}"},
		fixed: map[string]string{"aws:principaltype": "AssumedRole"}, edges: true},
	{name: "root",
		edge:   []string{"aws|{d12}", "aws-cn|{d12}", "aws-us-gov|{d12}"},
		stated: []string{"{o+}|{d+}"},
		first:  []string{"aws|" + exampleAccount},
		facts: map[string]string{
			"arn": "arn:{0}:iam::{1}:root", "aws:principalarn": "arn:{0}:iam::{1}:root",
			"aws:principalaccount": "{1}", "aws:userid": "{1}"},
		fixed: map[string]string{"aws:principaltype": "Account"}, edges: true},
	{name: "federated user",
		edge:   []string{"aws|{d12}|{w+}"},
		stated: []string{"{o+}|{d+}|{u+}"},
		first:  []string{"aws|" + exampleAccount + "|ada"},
		facts: map[string]string{
			"arn": "arn:{0}:sts::{1}:federated-user/{2}", "aws:principalarn": "arn:{0}:sts::{1}:federated-user/{2}",
			"aws:principalaccount": "{1}", "aws:userid": "{1}:{2}"},
		fixed: map[string]string{"aws:principaltype": "FederatedUser"}, edges: true},
	// A real API call comes from a role session, never from the role itself. But a policy.Query may name a
	// role as the caller.
	{name: "role",
		stated: []string{"{o+}|{d+}||{O+}", "{o+}|{d+}|{u*}/|{O+}"},
		facts: map[string]string{
			"arn": "arn:{0}:iam::{1}:role/{2}{3}", "aws:principalarn": "arn:{0}:iam::{1}:role/{2}{3}",
			"aws:principalaccount": "{1}"},
		fixed: map[string]string{"aws:principaltype": "AssumedRole"}},
	{name: "service", stated: []string{"{u+}"}, facts: map[string]string{"arn": "Service:{0}"}, external: true},
	{name: "identity provider", stated: []string{"{u+}"}, facts: map[string]string{"arn": "Federated:{0}"}, external: true},
}

// callerKeys lists the condition keys that are derived from the caller.
var callerKeys = []string{"aws:principalarn", "aws:principalaccount", "aws:principaltype", "aws:username", "aws:userid"}

// newCallers describes the callers that the search can choose from: the anonymous caller and each entry of
// callerKinds. ids is true if the condition key aws:userid matters to the comparison. If it is false, the
// kinds that differ only by having a unique ID are left out.
func newCallers(ids bool, shape func(...string) language) *dimension {
	d := &dimension{name: "principal", memo: map[string]*value{}}
	d.spaces = append(d.spaces, &space{name: "anonymous", in: [numModes]bool{true, true, true}})
	for _, k := range callerKinds {
		s := &space{
			name:   k.name,
			texts:  true,
			in:     [numModes]bool{k.edges, k.edges, true},
			stated: &base{languages: []language{shape(k.stated...)}},
		}
		if strings.HasSuffix(k.name, " id") && !ids {
			s.in = [numModes]bool{}
		}
		if k.edges {
			s.edge = &base{languages: []language{shape(k.edge...)}}
			for _, f := range k.first {
				s.edge.first = append(s.edge.first, strings.ReplaceAll(f, "|", string(separator)))
			}
			s.stated.first = s.edge.first
		}
		d.spaces = append(d.spaces, s)
	}
	return d
}

// project converts a set of values of one caller attribute, such as the ARNs that match a pattern, into the
// set of encoded callers that have such a value. fact names the attribute, and inner is the set of values.
// It returns nil if this kind of caller lacks the attribute.
func (k *callerKind) project(fact string, inner language) *projection {
	form, ok := k.facts[fact]
	if !ok {
		return nil
	}
	pieces := 1 + strings.Count(k.stated[0], "|")
	p := newProjection(inner, make([]string, pieces+1), make([]bool, pieces))
	// pending collects the template's literal text until the next {i} placeholder.
	pending := ""
	for form != "" {
		text, rest, found := strings.Cut(form, "{")
		pending += text
		if !found {
			break
		}
		piece := int(rest[0] - '0')
		p.before[piece], pending = pending, ""
		p.keep[piece] = true
		form = rest[2:]
	}
	p.before[pieces] = pending
	return p
}

// text returns an attribute of an encoded caller, such as its ARN or aws:username. fact is the attribute's
// key in k.facts.
func (k *callerKind) text(fact, encoded string) string {
	return k.project(fact, nil).apply(strings.Split(encoded, string(separator)))
}

// encode converts a caller's ARN to the form that the search uses: an index into callerKinds, and the ARN's
// variable pieces joined by separator. ok is false if arn is not the ARN of a caller.
func encode(arn string) (kind int, text string, ok bool) {
	p, err := policy.ParsePrincipal(arn)
	if err != nil {
		return 0, "", false
	}
	_, external, _ := strings.Cut(arn, ":")
	switch p.Type {
	case policy.TypeService:
		return kindNamed("service"), external, true
	case policy.TypeFederated:
		return kindNamed("identity provider"), external, true
	}
	parts := strings.SplitN(arn, ":", 6)
	_, rest, _ := strings.Cut(parts[5], "/")
	pieces := []string{parts[1], parts[4]}
	dir, name := rest[:strings.LastIndexByte(rest, '/')+1], rest[strings.LastIndexByte(rest, '/')+1:]
	var want string
	switch {
	case p.Type == policy.TypeAccount:
		want = "root"
	case p.Type == policy.TypeUser:
		want, pieces = "user", append(pieces, dir, name)
	case p.Type == policy.TypeFederatedUser:
		want, pieces = "federated user", append(pieces, rest)
	case p.ARN == p.RoleARN:
		want, pieces = "role", append(pieces, dir, name)
	default:
		role, session, _ := strings.Cut(rest, "/")
		want, pieces = "session", append(pieces, role, session)
	}
	return kindNamed(want), strings.Join(pieces, string(separator)), true
}

// kindNamed returns the index of a kind in callerKinds.
func kindNamed(name string) int {
	return slices.IndexFunc(callerKinds, func(k callerKind) bool { return k.name == name })
}
