package policytest

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// Requests converts queries to Requests with the memory layout that they have at an edge. Addresses are set as
// addresses rather than strings. All requests share the strings that come from the configuration, such as the endpoint
// and its VPC, and each request has its own copy of the strings that come from the client.
func Requests(queries []*policy.Query) ([]*policy.Request, error) {
	configured := make(map[string]string)
	shared := func(s string) string {
		if _, ok := configured[s]; !ok {
			configured[s] = strings.Clone(s)
		}
		return configured[s]
	}
	out := make([]*policy.Request, len(queries))
	for i, q := range queries {
		r, err := q.Request()
		if err != nil {
			return nil, fmt.Errorf("query %d: %w", i, err)
		}
		r.Action = shared(r.Action)
		for _, key := range wayKeys {
			if v := one(q, key); v != "" {
				r.Set(key, shared(v))
			}
		}
		if a, err := netip.ParseAddr(one(q, policy.KeyVpcSourceIP)); err == nil {
			r.SetAddr(policy.KeyVpcSourceIP, a)
		}
		moveToPrincipal(r)
		out[i] = r
	}
	return out, nil
}

// moveToPrincipal moves a signed request's tags and organization paths from Extra to its Principal.
func moveToPrincipal(r *policy.Request) {
	if r.Principal == nil || r.Extra == nil {
		return
	}
	r.Principal.Tags = map[string]string{}
	for key, values := range r.Extra {
		if tag, ok := strings.CutPrefix(key, "aws:principaltag/"); ok && len(values) == 1 {
			r.Principal.Tags[tag] = values[0]
			delete(r.Extra, key)
		}
	}
	r.Principal.OrgPaths = r.Extra["aws:principalorgpaths"]
	delete(r.Extra, "aws:principalorgpaths")
	if len(r.Extra) == 0 {
		r.Extra = nil
	}
}

// one returns the single value of a key, or "" if the key is absent.
func one(q *policy.Query, key policy.Key) string {
	if v := q.Context[key.String()]; len(v) == 1 {
		return v[0]
	}
	return ""
}

// Known returns what an edge knows in advance about requests like q: API and
// stage, endpoint and VPC, and whether they are anonymous.
func Known(q *policy.Query) *policy.Known {
	k := &policy.Known{Action: q.Action, Anonymous: q.Principal == ""}
	// The three parts are the API's ARN, the stage, and the rest of the resource.
	if parts := strings.SplitN(q.Resource, "/", 3); len(parts) == 3 {
		k.Resource = strings.TrimSuffix(q.Resource, parts[2])
	}
	for _, key := range wayKeys {
		if v := one(q, key); v != "" {
			k.Set(key, v)
		} else {
			k.SetAbsent(key)
		}
	}
	for _, key := range [...]policy.Key{
		policy.KeySourceARN,
		policy.KeyTokenIssueTime,
		policy.KeyMultiFactorAuthPresent,
		policy.KeyMultiFactorAuthAge,
	} {
		k.SetAbsent(key)
	}
	return k
}

// wayKeys are the keys that describe how a request reached the edge.
var wayKeys = [...]policy.Key{policy.KeySourceVpc, policy.KeySourceVpce, policy.KeySourceVpcARN, policy.KeySecureTransport}

// Bind returns, for each query, the policy specialized for the values that an edge knows in advance, such
// as API, stage and endpoint (see Known). Queries with the same such values share a Program. Bind creates
// at most limit Programs; the remaining queries get nil.
func Bind(p *policy.Program, queries []*policy.Query, limit int) []*policy.Program {
	out := make([]*policy.Program, len(queries))
	made := make(map[string]*policy.Program)
	for i, q := range queries {
		stage := strings.SplitN(q.Resource, "/", 3)
		name := fmt.Sprint(stage[:min(2, len(stage))], q.Action, q.Principal == "")
		for _, key := range wayKeys {
			name += " " + one(q, key)
		}
		bound, ok := made[name]
		if !ok && len(made) < limit {
			bound = p.Bind(Known(q))
			made[name] = bound
		}
		out[i] = bound
	}
	return out
}
