package access

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
)

// Dry runs can try only a few of the requests that match a method. This file asks package diff about all others.

// compareBudget limits the work spent on comparing two policies, to a few hundredths of a second.
const compareBudget = 5_000_000

// keysOfSigners lists the condition keys that only a signed request has, and that do not follow from the signer's ARN.
var keysOfSigners = []string{"aws:PrincipalOrgID", "aws:PrincipalOrgPaths", "aws:MultiFactorAuthPresent", "aws:TokenIssueTime"}

// openToAll returns a policy that allows everyone.
var openToAll = sync.OnceValue(func() *policy.Document {
	return documentOf(map[string]any{"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"})
})

// opening says which requests the policies may let through. The zero value means that they refuse every request.
type opening struct {
	anonymous, withCredentials bool
	// withToken is set if the token of an authorizer may suffice, without a signature.
	withToken bool
	// examples holds requests that a policy allows or refuses, and that are therefore worth a dry run.
	examples []Request
}

func (o *opening) add(other opening) {
	o.anonymous = o.anonymous || other.anonymous
	o.withCredentials = o.withCredentials || other.withCredentials
	o.withToken = o.withToken || other.withToken
	o.examples = append(o.examples, other.examples...)
}

// restrict removes the requests that another check refuses.
func (o *opening) restrict(other opening) {
	o.withCredentials = o.withCredentials && other.withCredentials
	o.anonymous = o.anonymous && other.anonymous
	o.withToken = o.withToken && other.anonymous
}

func (o *opening) closed() bool { return !o.anonymous && !o.withCredentials }

// policySearch searches the requests to one stage that arrive at one entrance.
type policySearch struct {
	entrance
	// stageARN ends with a slash. In the search of a domain name, it is the ARN of that name.
	stageARN string
	examples []Request
}

// openingOf returns what a resource policy and the entrance's policy let through to some methods.
func openingOf(d *policy.Document, methods []DeployedMethod, stageARN string, e entrance) opening {
	s := &policySearch{entrance: e, stageARN: stageARN}
	var plain, signed, authorized []DeployedMethod
	for _, m := range methods {
		switch {
		case m.requiresSignature():
			signed = append(signed, m)
		case m.hasAuthorizer():
			authorized = append(authorized, m)
		default:
			plain = append(plain, m)
		}
	}
	endpoint := e.parsedEndpointPolicy()
	var o opening
	if allows, _ := s.search(d, plain, true); allows {
		o.anonymous, _ = s.search(endpoint, plain, true)
		// An endpoint's policy sees a signer even if the method needs no signature.
		o.withCredentials, _ = s.search(endpoint, plain, false)
		s.searchRefused(d, plain)
		s.searchRefused(endpoint, plain)
	}
	// The caller's own policy can allow a request about which the resource policy is silent.
	if allows, isSilent := s.search(d, signed, false); allows || isSilent {
		passes, _ := s.search(endpoint, signed, false)
		o.withCredentials = o.withCredentials || passes
	}
	// So can a Lambda authorizer. For the resource policy, the holder of a token is anonymous.
	hasOwnPolicy := slices.ContainsFunc(authorized, func(m DeployedMethod) bool { return m.GetAuthorizationType() != "COGNITO_USER_POOLS" })
	if allows, isSilent := s.search(d, authorized, true); allows || isSilent && hasOwnPolicy {
		o.withToken, _ = s.search(endpoint, authorized, true)
		passes, _ := s.search(endpoint, authorized, false)
		o.withCredentials = o.withCredentials || passes
	}
	o.examples = s.examples
	return o
}

// search reports whether a policy may allow any request to the methods, and whether it may be silent about any.
func (s *policySearch) search(d *policy.Document, methods []DeployedMethod, anonymous bool) (allows, isSilent bool) {
	if len(methods) == 0 {
		return false, false
	}
	resources := s.resources(methods)
	for _, r := range resources {
		// A path with a trailing slash matches the same method, but not the same statements.
		resources = append(resources, strings.TrimSuffix(r, "/"), r+"/")
	}
	return s.searchResources(d, resources, anonymous)
}

// searchResources is like search, for the requests whose ARNs match some patterns.
func (s *policySearch) searchResources(d *policy.Document, resources []string, anonymous bool) (allows, isSilent bool) {
	if d == openToAll() {
		return true, false
	}
	everything := map[string]any{"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"}
	// The frame denies exactly the requests in question, so the differences in its favor are those that d permits.
	result, ok := s.compare(documentOf(everything, s.statement("Deny", resources)), d, anonymous)
	if !ok {
		return true, true
	}
	if anonymous {
		s.addExample(result.NewlyAllowed)
	}
	allows = result.NewlyAllowed != nil || slices.Contains(result.Undecided, "newly_allowed")
	isSilent = result.NewlySilent != nil || slices.Contains(result.Undecided, "newly_silent")
	return allows, isSilent
}

// searchRefused adds an example of a request to the methods that a policy does not allow.
func (s *policySearch) searchRefused(d *policy.Document, methods []DeployedMethod) {
	if d == openToAll() {
		return
	}
	result, _ := s.compare(d, documentOf(s.statement("Allow", s.resources(methods))), true)
	s.addExample(result.NewlyAllowed)
}

func (s *policySearch) compare(before, after *policy.Document, anonymous bool) (diff.Result, bool) {
	if before == nil || after == nil {
		return diff.Result{}, false
	}
	context := map[string]policy.Values{
		policy.KeySecureTransport.String(): {"true"},
		policy.KeyCurrentTime.String():     {time.Now().UTC().Format(time.RFC3339)},
	}
	maps.Copy(context, s.context)
	if anonymous {
		// Package diff would also consider callers that no edge can see, such as an anonymous member of an organization.
		for _, key := range keysOfSigners {
			context[key] = policy.Values{}
		}
	}
	result, err := diff.Compare(before, after, diff.Options{
		Given:     &policy.Query{Action: policy.DefaultAction, Context: context},
		Under:     s.stageARN,
		Anonymous: anonymous,
		OnlyGains: true,
		Budget:    compareBudget,
	})
	return result, err == nil
}

// resources returns patterns that match the ARNs of all requests to the methods.
func (s *policySearch) resources(methods []DeployedMethod) (patterns []string) {
	for _, m := range methods {
		for _, verb := range m.verbs() {
			patterns = append(patterns, s.stageARN+verb+pathParameter().ReplaceAllString(m.Path, "?*"))
		}
	}
	return patterns
}

func (s *policySearch) statement(effect string, resources []string) map[string]any {
	statement := map[string]any{"Effect": effect, "Principal": "*", "Action": "*", "Resource": resources}
	if len(s.condition) > 0 {
		statement["Condition"] = s.condition
	}
	return statement
}

func (s *policySearch) addExample(w *diff.Witness) {
	if w == nil {
		return
	}
	verb, path, _ := strings.Cut(strings.TrimPrefix(w.Request.Resource, s.stageARN), "/")
	r := Request{Verb: verb, path: "/" + path, headers: map[string]string{}}
	for key, values := range w.Request.Context {
		header := map[string]string{"aws:referer": "Referer", "aws:useragent": "User-Agent"}[strings.ToLower(key)]
		if header != "" && len(values) > 0 {
			r.headers[header] = values[0]
		}
	}
	s.examples = append(s.examples, r)
}

// documentOf returns a policy with the statements, or nil if they are not valid.
func documentOf(statements ...map[string]any) *policy.Document {
	text, err := json.Marshal(map[string]any{"Statement": statements})
	if err != nil {
		return nil
	}
	d, err := policy.Parse(text)
	if err != nil {
		return nil
	}
	return d
}
