package policybench

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/known"
)

// variant is a form in which an edge holds a subject's policies. Variants form a tree. Its root is the policies as they
// are written, and its levels are the form that an API stores, and that form specialized for a stage and for a place.
type variant struct {
	key variantKey
	// stored is the API for which the main policy is normalized, or nil.
	stored *policy.Target
	// known contains the values for which the parent is specialized, or is nil.
	known    *policy.Known
	children int
}

type variantKey struct {
	parent int
	api    policy.Target
	stage  string
	place  known.Place
	// secure is false if the requests omit aws:SecureTransport.
	secure bool
}

// maxVariants limits the time that each run spends on compiling.
const maxVariants = 128

// omittedEndpoint stands for the endpoint of a request that comes from a VPC, but omits aws:SourceVpce.
const omittedEndpoint = "omitted"

// variantFor returns the position of the variant with which an edge would decide a request. Values of --bind replace
// those that an edge knows. Built-in workloads are never specialized, like the policies of signed requests.
func (s *subject) variantFor(q *policy.Query, r *policy.Request) (at int) {
	api, stage, _, isCall := splitResource(string(r.Resource))
	if !isCall || s.main.IsIdentity() || s.facts.Workload != "" {
		return 0
	}
	if s.main.hasShortForm {
		at = s.addVariant(variant{key: variantKey{api: api}, stored: &api})
	}
	if s.known != nil || r.Principal != nil {
		return at
	}

	// Requests in files often omit keys that an edge sets. Those keys stay absent, so that no decision changes.
	secure := contextValue(q, policy.KeySecureTransport) != ""
	atStage := known.AtStage(api, stage)
	if !secure {
		atStage.SetAbsent(policy.KeySecureTransport)
	}
	if atStage.Contradiction(r) != "" {
		return at
	}
	s.facts.Specialized++
	at = s.addVariant(variant{key: variantKey{parent: at, api: api, stage: stage, secure: secure}, known: &atStage})

	place := placeOf(q)
	atPlace := atStage
	place.AddTo(&atPlace)
	for _, key := range []policy.Key{policy.KeySourceVpce, policy.KeySourceVpc} {
		if contextValue(q, key) == "" {
			atPlace.SetAbsent(key)
		}
	}
	if s.variants[at].known == nil || atPlace.Contradiction(r) != "" {
		return at
	}
	return s.addVariant(variant{key: variantKey{parent: at, place: place}, known: &atPlace})
}

// addVariant returns the position of a variant, or that of its parent if there is no room for another variant.
func (s *subject) addVariant(v variant) int {
	for i := 1; i < len(s.variants); i++ {
		if s.variants[i].key == v.key {
			return i
		}
	}
	parent := &s.variants[v.key.parent]
	if parent.known != nil && parent.children == known.MaxPlaces {
		return v.key.parent
	}
	if len(s.variants) == maxVariants {
		s.tooManyVariants = true
		return v.key.parent
	}
	parent.children++
	s.variants = append(s.variants, v)
	return len(s.variants) - 1
}

// compileVariants returns the programs of each variant.
func (s *subject) compileVariants() ([]programs, error) {
	all := make([]programs, len(s.variants))
	for i, v := range s.variants {
		if v.known != nil {
			all[i] = all[v.key.parent].bind(v.known)
			continue
		}
		var err error
		if all[i], err = s.compile(s.main.storedBy(v.stored)); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// storedBy returns the policy as an API stores it, or as it is written if api is nil.
func (f *Policy) storedBy(api *policy.Target) *Policy {
	stored := *f
	if api != nil && f.hasShortForm {
		stored.text = f.doc.Normalize(*api)
	}
	return &stored
}

// changesWhenStored reports whether an API would rewrite the resources of the policy.
func (f *Policy) changesWhenStored() bool {
	return !f.IsIdentity() && f.kind != policy.EndpointPolicy && !bytes.Equal(f.text, f.doc.Normalize(policy.Target{}))
}

// splitResource splits the ARN of an API's method. ok is false for any other resource.
func splitResource(arn string) (api policy.Target, stage, path string, ok bool) {
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 || parts[2] != "execute-api" {
		return api, "", "", false
	}
	id, rest, _ := strings.Cut(parts[5], "/")
	stage, rest, ok = strings.Cut(rest, "/")
	_, path, _ = strings.Cut(rest, "/")
	return policy.Target{Partition: parts[1], Region: parts[3], Account: parts[4], APIID: id}, stage, path, ok
}

func placeOf(q *policy.Query) known.Place {
	place := known.Place{
		Endpoint: contextValue(q, policy.KeySourceVpce),
		VPC:      contextValue(q, policy.KeySourceVpc),
		VPCARN:   contextValue(q, policy.KeySourceVpcARN),
	}
	if place.VPC != "" || contextValue(q, policy.KeyVpcSourceIP) != "" {
		place.Endpoint = cmp.Or(place.Endpoint, omittedEndpoint)
	}
	return place
}

// contextValue returns the value that a request states for a key, or an empty string.
func contextValue(q *policy.Query, key policy.Key) string {
	return strings.Join(q.Context[spelling(q, key.String())], ",")
}

// spelling returns a condition key as a request spells it.
func spelling(q *policy.Query, key string) string {
	for name := range q.Context {
		if strings.EqualFold(name, key) {
			return name
		}
	}
	return key
}
