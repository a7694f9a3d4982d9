package compile

import (
	"sync"
	"sync/atomic"
	"unique"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/known"
)

// Policies holds the compiled policies that decide a request. A field is nil if that policy does not exist.
type Policies struct {
	Resource *policy.Program
	Endpoint *policy.Program
}

const (
	// maxWays limits the size of a stage's cache of partly evaluated policies, which has one entry for each
	// VPC endpoint through which the stage is called. The limit is small because a lookup scans all
	// entries.
	maxWays = known.MaxPlaces
	// wayEvery limits evictions from a stage's full cache of partly evaluated policies: only one in this
	// many cache misses replaces an entry. Entries for deleted endpoints are still evicted eventually, but
	// most misses avoid the cost of building a new entry.
	wayEvery = 1024
)

// place identifies where requests arrive: a VPC endpoint and its VPC. The zero value stands for the public
// listener. Its strings are interned, so comparing two places only compares pointers.
type place struct {
	endpoint unique.Handle[endpointPlace]
	vpc      unique.Handle[string] // the ARN of the VPC
}

type endpointPlace struct{ id, vpc string }

// way is a cache entry for the requests that reach a stage through one VPC endpoint, or through the public
// listener. It holds the policies, partly evaluated for those requests (see policy.Program.Bind). It also
// holds the inputs of that evaluation: the endpoint, its VPC and its policy. An entry is used only if all
// inputs match, so it can't be stale. For example, an endpoint that moved to another VPC gets a new entry.
type way struct {
	place
	// base is the endpoint's original policy, before partial evaluation.
	base *policy.Program
	Policies
}

// ways is a stage's cache of partly evaluated policies. It has one entry for each VPC endpoint, or the
// public listener, through which the stage has been called. The first such request creates the entry. The
// list is replaced, never modified, so readers need no lock.
type ways struct {
	// api remembers the last API value that was verified to have the stage's API ID, region and account
	// (see agrees). Later requests with the same pointer skip that check.
	api    atomic.Pointer[API]
	list   atomic.Pointer[[]way]
	missed atomic.Uint32
	mu     sync.Mutex // held to replace the list
	// next is the index of the cache entry that will be evicted next.
	next int
}

// stageKnows returns the values that are the same for every anonymous request to a stage.
func stageKnows(s *Stage) policy.Known {
	return known.AtStage(policy.Target{Region: s.Region, Account: s.Account, APIID: s.APIID}, s.Name)
}

// knowPlace adds to k the condition keys that depend on where a request arrives.
func knowPlace(k *policy.Known, p place) {
	var at known.Place
	if p.vpc != (place{}).vpc {
		at.VPCARN = p.vpc.Value()
	}
	if p.endpoint != (place{}).endpoint {
		at.Endpoint = p.endpoint.Value().id
		at.VPC = p.endpoint.Value().vpc
	}
	at.AddTo(k)
}

// bind partly evaluates the stage's policy with the values that all anonymous requests to the stage share,
// and stores the simplified program in s.bound.
func (s *Stage) bind() {
	k := stageKnows(s)
	s.bound, s.ways = s.Policy.Bind(&k), &ways{}
	_, s.settled = s.bound.Constant()
}

// bind partly evaluates the endpoint's policy with the values that all anonymous requests through it share,
// such as aws:SourceVpce, and stores the simplified program in e.bound. The VPC's ARN is not among the
// values, because it comes from another resource.
func (e *Endpoint) bind() {
	k := known.InRegion(e.Region)
	k.Set(policy.KeySourceVpce, e.ID)
	k.Set(policy.KeySourceVpc, e.VPC)
	e.bound, e.place = e.Policy.Bind(&k), unique.Make(endpointPlace{e.ID, e.VPC})
	_, e.settled = e.bound.Constant()
}

// PoliciesFor returns the compiled policies to evaluate for anonymous requests to the stage. api is the
// stage's API. e is the VPC endpoint that the requests come through, which must be in the same region, or
// nil for the public listener. vpc is the endpoint's VPC, or nil if it is unknown.
//
// The returned policies are partly evaluated with all the values that such requests share. They give
// exactly the same decisions as the stage's and the endpoint's Policy, only faster. They are cached, so
// only the first call with the same arguments allocates.
func (s *Stage) PoliciesFor(api *API, e *Endpoint, vpc *VPC) Policies {
	w := way{Policies: Policies{Resource: s.bound}}
	settled := s.settled
	if e != nil {
		w.endpoint = e.place
		w.base = e.Policy
		w.Endpoint = e.bound
		settled = settled && e.settled
	}
	if vpc != nil {
		w.vpc = vpc.arn
	}
	switch {
	case s.ways.api.Load() != api && !s.agrees(api):
		return Policies{Resource: s.Policy, Endpoint: w.base}
	case settled:
		return w.Policies
	}
	full := false
	if list := s.ways.list.Load(); list != nil {
		for i := range *list {
			if other := &(*list)[i]; other.place == w.place && other.base == w.base {
				return other.Policies
			}
		}
		full = len(*list) == maxWays
	}
	if full && s.ways.missed.Add(1)%wayEvery != 0 {
		return w.Policies
	}
	return s.learn(w)
}

// agrees reports whether api has the ID, region and account for which the stage's policy was specialized.
// They can differ only if the snapshot's API resource and stage resource contradict each other.
func (s *Stage) agrees(api *API) bool {
	if api.ID != s.APIID || api.Region != s.Region || api.Account != s.Account {
		return false
	}
	s.ways.api.Store(api)
	return true
}

// learn handles a miss in the stage's policy cache. It partly evaluates the policies for requests that
// arrive as w describes, and caches the result. If another goroutine is already updating the cache, learn
// does not wait. It returns the more general policies instead, which give the same decisions.
func (s *Stage) learn(w way) Policies {
	if !s.ways.mu.TryLock() {
		return w.Policies
	}
	defer s.ways.mu.Unlock()
	var list []way
	if old := s.ways.list.Load(); old != nil {
		list = append(list, *old...)
	}
	at := len(list)
	for i := range list {
		switch other := &list[i]; {
		case other.place == w.place && other.base == w.base:
			// Another request has already added the entry.
			return other.Policies
		case other.of() == w.of():
			// This entry is for the same endpoint, but the endpoint's policy or VPC has changed since.
			// Replace it.
			at = i
		}
	}
	switch {
	case at < len(list):
	case at < maxWays:
		list = append(list, way{})
	default:
		at = s.ways.next
		s.ways.next = (at + 1) % maxWays
	}
	k := stageKnows(s)
	knowPlace(&k, w.place)
	w.Policies = Policies{Resource: w.Resource.Bind(&k), Endpoint: w.Endpoint.Bind(&k)}
	list[at] = w
	s.ways.list.Store(&list)
	return w.Policies
}

// of returns the ID of the cache entry's VPC endpoint, or "" for the public listener.
func (w *way) of() string {
	if w.endpoint == (place{}).endpoint {
		return ""
	}
	return w.endpoint.Value().id
}
