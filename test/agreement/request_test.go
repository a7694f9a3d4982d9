package agreement

import (
	"fmt"
	"maps"
	"net/url"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

// name is a way to address an API or a server.
type name struct {
	name string
	// base returns the URL that precedes the path of a resource.
	base func(w *world) string
	// api is the logical ID of the API that the name leads to, or "" for a server.
	api string
	// needsHeader is set if the host does not identify the API, so that requests need x-apigw-api-id.
	needsHeader bool
	// headers are sent with every request to the name. Line feeds separate the values of a repeated header.
	headers map[string]string
	// onMap is set if the console's map offers the name.
	onMap bool
	// followsHealth is set if health decides which record answers.
	followsHealth bool
	// stopsAt is the kind of the hop at which every request from the hub fails, or "".
	stopsAt string
}

func (n *name) String() string { return n.name }

// urlWith returns a function that fills a URL's format with the values of logical IDs.
func urlWith(format string, logical ...string) func(*world) string {
	return func(w *world) string {
		var ids []any
		for _, l := range logical {
			ids = append(ids, w.id(l))
		}
		return strings.NewReplacer("PRIVATE", w.PrivateZone, "PUBLIC", w.PublicZone).Replace(fmt.Sprintf(format, ids...))
	}
}

const (
	privateAPI = "PrivateApi"
	publicAPI  = "PublicApi"
	apiDomain  = ".execute-api." + region + ".amazonaws.com"
)

var names = []*name{
	{name: "private name", base: urlWith("https://%s"+apiDomain+"/prod", privateAPI), api: privateAPI, onMap: true},
	{name: "endpoint alias", base: urlWith("https://%s-%s"+apiDomain+"/prod", privateAPI, "Endpoint"), api: privateAPI, onMap: true},
	{name: "endpoint name", base: urlWith("https://%s/prod", "EndpointName"), api: privateAPI, needsHeader: true},
	{name: "private domain", base: urlWith("https://api.PRIVATE/v1"), api: privateAPI, onMap: true},
	{name: "routing rule", base: urlWith("https://rule.PRIVATE/shop/v2"), api: privateAPI, onMap: true},
	{name: "routed domain", base: urlWith("https://routed.PRIVATE/v1"), api: privateAPI, headers: routedHeaders},
	{name: "NLB", base: urlWith("https://nlb.PRIVATE/v1"), api: privateAPI, onMap: true},
	{name: "ALB", base: urlWith("https://alb.PRIVATE/prod"), api: privateAPI, needsHeader: true},
	{name: "public ALB", base: urlWith("https://alb.PUBLIC/prod"), api: privateAPI, needsHeader: true},
	{name: "public name", base: urlWith("https://%s"+apiDomain+"/prod", publicAPI), api: publicAPI, onMap: true, stopsAt: hopkind.API},
	{name: "public domain", base: urlWith("https://api.PUBLIC"), api: publicAPI, onMap: true},
	{name: "server", base: urlWith("http://%s", "ServerAddress")},
	{name: "NLB to server", base: urlWith("http://nlb.PRIVATE")},
	{name: "ALB to server", base: urlWith("http://alb.PRIVATE")},
	{name: "failover records", base: urlWith("http://failover.PRIVATE"), followsHealth: true},
	{name: "weighted records", base: urlWith("http://weighted.PRIVATE")},
	{name: "latency records", base: urlWith("http://latency.PRIVATE")},
	{name: "multivalue records", base: urlWith("http://multivalue.PRIVATE"), followsHealth: true},
	{name: "unknown name", base: urlWith("https://unknown.PRIVATE"), stopsAt: hopkind.Name},
	{name: "closed port", base: urlWith("http://%s:81", "ServerAddress"), stopsAt: hopkind.Port},
	{name: "port without a listener", base: urlWith("http://alb.PRIVATE:81"), stopsAt: reach.KindListener},
	{name: "name without a certificate", base: urlWith("https://%s/prod", "NlbName"), stopsAt: hopkind.TLS},
	{name: "unknown API", base: urlWith("https://0123456789" + apiDomain + "/prod"), stopsAt: hopkind.API},
	{name: "unknown stage", base: urlWith("https://%s"+apiDomain+"/none", privateAPI), stopsAt: hopkind.Stage},
	{name: "no routing rule", base: urlWith("https://rule.PRIVATE/shop/v22"), stopsAt: hopkind.API},
	{name: "unknown base path", base: urlWith("https://api.PRIVATE/v2"), stopsAt: hopkind.API},
}

// oddity is an unusual detail of a request.
type oddity struct {
	name  string
	apply func(m *message)
	// integration names the integration at which the oddity takes effect, if not all integrations notice it.
	integration string
	// to names the entry of names at which the oddity takes effect, if not all names notice it.
	to      string
	stopsAt string
}

func (o *oddity) String() string { return o.name }

func header(name, value string) func(*message) {
	return func(m *message) { m.headers[name] = value }
}

var oddities = []*oddity{
	{name: "unknown resource", apply: func(m *message) { m.url += "-unknown" }, stopsAt: hopkind.Method},
	{name: "unknown method", apply: func(m *message) { m.method = "DELETE" }, stopsAt: hopkind.Method},
	{name: "TRACE", apply: func(m *message) { m.method = "TRACE" }, to: "ALB to server", stopsAt: hopkind.Method},
	{name: "header too long for an ALB", apply: header("X-Long", strings.Repeat("a", 17_000)), to: "ALB to server", stopsAt: hopkind.Size},
	{name: "query", apply: func(m *message) { m.url += "?a=1&b=%20" }},
	{name: "long URL", apply: func(m *message) { m.url += "?a=" + strings.Repeat("a", 11_000) }, stopsAt: hopkind.Size},
	{name: "long header", apply: header("X-Long", strings.Repeat("a", 21_000)), stopsAt: hopkind.Size},
	{name: "old version", apply: header("X-Postern-Min-Index", "1")},
	{name: "future version", apply: header("X-Postern-Min-Index", "999999999"), stopsAt: hopkind.Version},
	{name: "malformed version", apply: header("X-Postern-Min-Index", "soon"), stopsAt: hopkind.Version},
	{name: "other content type", apply: header("Content-Type", "text/csv"), integration: "mock-json-only", stopsAt: hopkind.Integration},
}

// request describes a request in terms of the tables, so that it applies to any world.
type request struct {
	caller *caller
	// signer is one of signers, or "".
	signer string
	name   *name
	operation
	attempt attempt
	// inner is the operation of the private API that a greedy integration calls.
	inner  operation
	oddity *oddity
	// goal is set for a directed request.
	goal goal
}

// goal is the effect that a directed request must have. The test fails if the effect never occurs.
type goal struct {
	row string
	// stopsAt is the kind of a hop that must stop requests. If it is "", a real request must get a successful response.
	stopsAt string
	// anyOutcome is set if the outcome depends on something that a dry run does not call.
	anyOutcome bool
}

func (g goal) String() string {
	switch {
	case g.anyOutcome:
		return g.row + " is compared"
	case g.stopsAt == "":
		return g.row + " succeeds"
	}
	return g.row + " stops at " + g.stopsAt
}

// plainRequest returns a request that succeeds in a world without changes.
func plainRequest() request {
	plain := operation{guards[0], integrations[0]}
	return request{caller: callers[0], name: names[0], operation: plain, inner: plain}
}

func (q request) from(caller string) request {
	q.caller = named(callers, caller)
	return q
}

func (q request) to(name string) request {
	q.name = named(names, name)
	return q
}

func (q request) calling(integration string) request {
	q.integration = named(integrations, integration)
	return q
}

// passing returns the request with a guard, and with the guard's first attempt.
func (q request) passing(guard string) request {
	q.guard = named(guards, guard)
	q.attempt = q.guard.attempts[0]
	return q
}

func (q request) signedBy(signer string) request {
	q.signer = signer
	return q.passing("iam")
}

func (q request) aiming(g goal) request {
	q.goal = g
	return q
}

// directedRequests returns a request for each row of the tables that needs no change.
func directedRequests() []request {
	var all []request
	plain := plainRequest()
	for _, c := range callers {
		for _, n := range c.usualNames {
			all = append(all, plain.from(c.name).to(n).aiming(goal{row: "caller " + c.name + " to " + n}))
		}
	}
	for _, c := range []string{"instance", "function"} {
		all = append(all, plain.from(c).passing("iam").aiming(goal{row: "role of the " + c}))
	}
	for _, s := range signers {
		all = append(all, plain.signedBy(s).aiming(goal{row: "signer " + s}))
	}
	for _, n := range names {
		all = append(all, plain.to(n.name).aiming(goal{row: "name " + n.name, stopsAt: n.stopsAt}))
	}
	for _, g := range guards {
		for _, a := range g.attempts {
			q := plain.passing(g.name)
			q.attempt = a
			all = append(all, q.aiming(goal{fmt.Sprintf("guard %s with %q", g, a.value), a.stopsAt, a.authorizerRefuses}))
		}
	}
	for _, i := range integrations {
		all = append(all, plain.calling(i.name).aiming(goal{"integration " + i.name, i.stopsAt, i.backendFails}))
	}
	for _, o := range oddities {
		q := plain
		q.oddity = o
		if o.integration != "" {
			q = q.calling(o.integration)
		}
		if o.to != "" {
			q = q.to(o.to)
		}
		all = append(all, q.aiming(goal{row: "oddity " + o.name, stopsAt: o.stopsAt}))
	}
	return all
}

// variations lists the ways to draw one aspect of a request anew.
var variations = []func(w *world, q *request){
	func(w *world, q *request) { q.caller = pick(w.random, callers) },
	func(w *world, q *request) {
		q.name = named(names, pick(w.random, q.caller.usualNames))
		if w.random.IntN(6) == 0 {
			q.name = pick(w.random, names)
		}
	},
	func(w *world, q *request) {
		q.operation = pick(w.random, w.operations)
		q.inner = pick(w.random, w.operations)
		if q.inner.integration.greedy {
			q.inner = plainRequest().operation
		}
		// An integration that proxies the request also passes the attempt's header on to the inner guard.
		approached := q.guard
		if q.integration.greedy && q.guard == guards[0] {
			approached = q.inner.guard
		}
		q.attempt = approached.attempts[0]
		if w.random.IntN(2) == 0 {
			q.attempt = pick(w.random, approached.attempts)
		}
	},
	func(w *world, q *request) {
		q.signer = ""
		if w.random.IntN(8) == 0 || q.guard.name == "iam" && w.random.IntN(4) > 0 {
			q.signer = pick(w.random, signers)
		}
	},
	func(w *world, q *request) {
		q.oddity = nil
		if w.random.IntN(6) == 0 {
			q.oddity = pick(w.random, oddities)
		}
	},
}

func (w *world) randomRequest() request {
	var q request
	for _, draw := range variations {
		draw(w, &q)
	}
	return q
}

// vary returns a request that differs from q in a few aspects.
func (w *world) vary(q request) request {
	q.goal = goal{}
	for _, draw := range variations {
		if w.random.IntN(3) == 0 {
			draw(w, &q)
		}
	}
	return q
}

// message is a request as a client in a world sends it.
type message struct {
	// lookupIsDropped is set if the explanation says that the resolver stays silent.
	lookupIsDropped bool
	where           vpcclient.Where
	method, url     string
	headers         map[string]string
	// signerARN is the identity that the user names to explain the request, or "".
	signerARN string
	// identity signs the real request. It is nil for an anonymous request.
	identity *identity
}

func (w *world) compose(q request) *message {
	m := &message{
		where:   q.caller.where(w),
		method:  "GET",
		url:     q.name.base(w) + strings.Replace(q.resource(), "/{proxy+}", q.inner.resource(), 1),
		headers: map[string]string{},
	}
	maps.Copy(m.headers, q.name.headers)
	if q.name.needsHeader {
		m.headers["X-Apigw-Api-Id"] = w.id(q.name.api)
	}
	if q.attempt.header != "" {
		m.headers[q.attempt.header] = q.attempt.value
	}
	if q.attempt.claims != nil {
		m.headers[q.attempt.header] = w.cluster.issuer.Token(q.attempt.claims)
	}
	if q.oddity != nil {
		q.oddity.apply(m)
	}
	if chosen, ok := w.identities[q.signer]; ok {
		m.signerARN = chosen.arn
		m.identity = &chosen
	} else if own, ok := w.identities[q.caller.name]; ok && q.guard.name == "iam" {
		m.identity = &own
	}
	return m
}

func (m *message) host() string { return must(url.Parse(m.url)).Hostname() }
