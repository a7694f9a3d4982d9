package access

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/pattern"
)

// entrance describes the requests that arrive at an API in one way, such as through one endpoint.
type entrance struct {
	// context holds the condition keys whose values are known. An empty list means that the key is absent.
	context map[string]policy.Values
	// condition is the Condition element that all the requests satisfy.
	condition map[string]map[string][]string
	// endpointPolicy is "" if the requests pass no endpoint, or if its policy is unknown.
	endpointPolicy string
}

// parsedEndpointPolicy returns a policy that allows everything if the endpoint's policy is unknown or cannot be read.
func (e entrance) parsedEndpointPolicy() *policy.Document {
	if parsed, err := policy.Parse([]byte(e.endpointPolicy)); err == nil {
		return parsed
	}
	return openToAll()
}

// These texts occur in every policy that tests the client's address, or its VPC or endpoint.
const (
	sourceAddressKeys = "sourceip"
	sourceNetworkKeys = "sourcevpc"
)

// simplifiedFor leaves out what no policy tests, so that most entrances of a stage are equal.
func (e entrance) simplifiedFor(s *Stage) entrance {
	tests := func(keys string) bool {
		return s.mentions(keys) || strings.Contains(strings.ToLower(e.endpointPolicy), keys)
	}
	// A policy can write any character as an escape sequence.
	if tests(`\u`) {
		return e
	}
	if !tests(sourceAddressKeys) && !tests(sourceNetworkKeys) {
		return entrance{endpointPolicy: e.endpointPolicy}
	}
	if !tests(sourceAddressKeys) && e.condition["IpAddress"] != nil {
		e.condition = nil
	}
	// Policies without patterns and variables cannot tell the endpoints apart that they do not name.
	ids := slices.Concat(e.context[policy.KeySourceVpce.String()], e.context[policy.KeySourceVpc.String()])
	if len(ids) > 0 && !slices.ContainsFunc(append(ids, "like", "arnequals", "arnnotequals", "${"), tests) {
		e.context = maps.Clone(e.context)
		maps.Copy(e.context, strangersKeys)
	}
	return e
}

// keyFor returns a text that is equal for entrances that the policies cannot tell apart.
func (e entrance) keyFor(s *Stage) string {
	if ranges := e.condition["IpAddress"][policy.KeyVpcSourceIP.String()]; ranges != nil {
		return fmt.Sprint(e.context, "addresses", addressClass(ranges, s.policyText+strings.ToLower(e.endpointPolicy)), e.endpointPolicy)
	}
	return fmt.Sprint(e.context, e.condition, e.endpointPolicy)
}

// privateEntrances returns the ways in which a client's requests can arrive at a private API.
func (s *Survey) privateEntrances(c *Client, a *API) (all []entrance) {
	for _, e := range c.reachable().endpoints {
		if e.serves(a) {
			all = append(all, s.directEntrance(e, c.Ranges...))
		}
	}
	for _, l := range c.reachable().listeners {
		for _, e := range l.endpoints {
			if e == nil {
				all = append(all, s.foreignEntrance())
			} else if e.serves(a) {
				// The source address is the client's or the load balancer's, so the entrance leaves it open.
				all = append(all, s.endpointEntrance(e))
			}
		}
	}
	if c.Caller.reachesOtherAccounts {
		all = append(all, s.foreignEntrance())
	}
	return all
}

// anyEndpoint stands for all endpoints of all accounts.
func (s *Survey) anyEndpoint() entrance {
	e := entrance{context: map[string]policy.Values{}}
	if cmp.Or(s.View.Settings().GetSourceIpOnPrivate(), "absent") == "absent" {
		e.context[policy.KeySourceIP.String()] = policy.Values{}
	}
	return e
}

func (s *Survey) endpointEntrance(e *Endpoint) entrance {
	through := s.anyEndpoint()
	through.endpointPolicy = e.policy
	maps.Copy(through.context, map[string]policy.Values{
		policy.KeySourceVpce.String():   {e.GetVpcEndpointId()},
		policy.KeySourceVpc.String():    {e.GetVpcId()},
		policy.KeySourceVpcARN.String(): {reach.VPCARN(s.View, e.Key, e.GetVpcId())},
	})
	return through
}

// directEntrance stands for the requests that clients in some address ranges send straight to an endpoint.
func (s *Survey) directEntrance(e *Endpoint, ranges ...string) entrance {
	direct := s.endpointEntrance(e)
	direct.condition = map[string]map[string][]string{"IpAddress": {policy.KeyVpcSourceIP.String(): ranges}}
	return direct
}

// foreignEntrance stands for all endpoints that are not visible.
func (s *Survey) foreignEntrance() entrance {
	own := map[string][]string{}
	for _, e := range s.network.endpoints {
		own[policy.KeySourceVpce.String()] = append(own[policy.KeySourceVpce.String()], e.GetVpcEndpointId())
		own[policy.KeySourceVpc.String()] = distinct.Append(own[policy.KeySourceVpc.String()], e.GetVpcId())
	}
	e := s.anyEndpoint()
	if len(own) > 0 {
		e.condition = map[string]map[string][]string{"StringNotEquals": own}
	}
	return e
}

// strangersKeys holds the condition keys of an endpoint that no policy names.
var strangersKeys = map[string]policy.Values{
	policy.KeySourceVpce.String():   {"vpce-stranger"},
	policy.KeySourceVpc.String():    {"vpc-stranger"},
	policy.KeySourceVpcARN.String(): {"arn:aws:ec2:region:000000000000:vpc/vpc-stranger"},
}

// strangersEntrance stands for the endpoints that no policy names.
func (s *Survey) strangersEntrance() entrance {
	e := s.anyEndpoint()
	maps.Copy(e.context, strangersKeys)
	return e
}

func publicEntrance() entrance {
	absent := map[string]policy.Values{}
	for _, key := range []policy.Key{policy.KeySourceVpce, policy.KeySourceVpc, policy.KeySourceVpcARN, policy.KeyVpcSourceIP} {
		absent[key.String()] = policy.Values{}
	}
	return entrance{context: absent}
}

// openings finds out what the policies of one stage let through.
type openings struct {
	stage *Stage
	known map[openingKey]opening
	// roleExamples holds the results of examplesFor, by the role's ARN.
	roleExamples map[string][]Request
}

func newOpenings(s *Stage) *openings {
	return &openings{stage: s, known: map[openingKey]opening{}, roleExamples: map[string][]Request{}}
}

type openingKey struct {
	entrance string
	// methods is "" for all methods of the stage, and otherwise the result of classOf.
	methods string
	// domain is the ARN of a private domain name if the opening is that of the name, and otherwise "".
	domain string
}

// classOf returns a text that is equal for requests that the policies cannot tell apart by their verbs and paths.
func (o *openings) classOf(r Request, e entrance) string {
	class := "authorization"
	if e.endpointPolicy != "" {
		// A policy that cannot be read is nil.
		if parsed, _ := policy.Parse([]byte(e.endpointPolicy)); namesMethods(parsed) {
			return r.Key()
		}
	}
	for _, d := range o.stage.Deployments {
		if namesMethods(d.policy) {
			return r.Key()
		}
		m, _ := d.MethodOf(r)
		class += " " + m.GetAuthorizationType()
	}
	return class
}

// wholeStages matches the patterns for resources that cover whole APIs or whole stages.
var wholeStages = pattern.Lazy(`^(\*|arn:[\w-]+:execute-api:[\w*-]+:[\d*]+:(\w*\*|(\w+|\*)/\*(/\*){0,2}|\w+/[\w-]+/\*(/\*)?))$`)

// namesMethods returns false only if a policy, which may be nil, treats all methods of a stage alike.
func namesMethods(d *policy.Document) bool {
	if d == nil {
		return true
	}
	for i := range d.Statements() {
		for _, resource := range d.View(i).Resource.Values {
			if !wholeStages().MatchString(resource) {
				return true
			}
		}
	}
	return false
}

// ofStage returns what the policies let through to any method, at any of the entrances.
func (o *openings) ofStage(entrances ...entrance) opening { return o.of(Request{}, entrances) }

// of is like ofStage, for the method and the verb of a request.
func (o *openings) of(r Request, entrances []entrance) (all opening) {
	for _, e := range entrances {
		e = e.simplifiedFor(o.stage)
		key := openingKey{entrance: e.keyFor(o.stage)}
		if r.Verb != "" {
			key.methods = o.classOf(r, e)
		}
		one, isKnown := o.known[key]
		if !isKnown {
			one = o.search(r, e)
			o.known[key] = one
		}
		all.add(one)
	}
	return all
}

func (o *openings) search(r Request, e entrance) (all opening) {
	for _, d := range o.stage.Deployments {
		methods := d.Methods
		if r.Verb != "" {
			m, isDeployed := d.MethodOf(r)
			if !isDeployed {
				continue
			}
			m.Verb = r.Verb
			methods = []DeployedMethod{m}
		}
		one := o.stage.searches.of(d.policy, methods, o.stage.arn, e)
		if d.GetRestApi().GetDisableExecuteApiEndpoint() {
			one.restrict(o.stage.openingOfCustomNames(methods, e))
		}
		all.add(one)
	}
	return all
}
