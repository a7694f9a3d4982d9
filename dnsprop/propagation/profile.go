package propagation

import (
	"fmt"
	"time"
)

// Authorities is the number of public name servers. A change becomes visible on each of them at a different
// time. Valid server numbers are 0 <= authority < Authorities.
const Authorities = 4

// maxQuantile is the quantile at which every random delay is capped, so that each change has a known maximum delay.
const maxQuantile = 0.999

// Profile is a named set of delays and TTLs that determines how DNS changes propagate. Its numbers are
// Postern's own: AWS publishes only "within 60 s" for the name servers and "a few minutes" for the whole
// process.
type Profile struct {
	// Name identifies the profile in settings and in the records of changes.
	Name string
	// Enqueue is the first stage of a change's delay (S1): the simulated wait in a queue between the commit
	// and the start of distribution. It is sampled once for each change.
	Enqueue Distribution
	// Sync is the second stage of a change's delay (S2): the time from leaving the queue until the change
	// reaches one name server. It is sampled independently for each name server.
	Sync Distribution
	// Lost is the probability that an attempt to send a change reaches none of the name servers. A later
	// deployment makes a new attempt.
	Lost float64
	// PositiveTTL and NegativeTTL are how long a resolver may cache a record and a
	// negative answer. 0 turns its cache off.
	PositiveTTL, NegativeTTL time.Duration
	// Endpoint is how long a VPC endpoint stays in the state "pending" after its creation, and "deleting"
	// after its deletion. The delay is sampled deterministically from the endpoint's ID.
	Endpoint Distribution
	// Principal is the delay until a new user or role can be named in the policies of other services. The
	// sample depends on the user's or role's ID.
	Principal Distribution
	// Detection is the delay until AWS notices that an interface of an endpoint or a load balancer has failed or
	// recovered.
	Detection Distribution
	// Reorder and Lag are faults that are always active under this profile. With Reorder, an older change
	// that arrives late can overwrite a newer one. Lag is an extra delay at one name server, which is
	// chosen from the random seed.
	Reorder bool
	Lag     time.Duration
	// Resolver holds the options of the default resolvers' caches, as text for
	// resolver.ParseOptions. The configuration of a server can override them.
	Resolver string
}

var builtinProfiles = []Profile{
	{
		Name:      "instant",
		Enqueue:   Fixed(0),
		Sync:      Fixed(0),
		Endpoint:  Fixed(0),
		Principal: Fixed(0),
		Detection: Fixed(0),
	},
	{
		Name:        "fast",
		Enqueue:     Lognormal{200 * time.Millisecond, 0.3},
		Sync:        Lognormal{500 * time.Millisecond, 0.3},
		PositiveTTL: 60 * time.Second,
		NegativeTTL: 5 * time.Second,
		Endpoint:    Fixed(time.Second),
		Principal:   Fixed(0),
		Detection:   Fixed(time.Second),
	},
	{
		Name:        "aws",
		Enqueue:     Lognormal{20 * time.Second, 0.6},
		Sync:        Lognormal{25 * time.Second, 0.5},
		PositiveTTL: 60 * time.Second,
		NegativeTTL: 900 * time.Second,
		Endpoint:    Fixed(60 * time.Second),
		Principal:   Lognormal{5 * time.Second, 0.5},
		Detection:   Fixed(30 * time.Second),
	},
	{
		Name:        "hostile",
		Enqueue:     Lognormal{40 * time.Second, 0.9},
		Sync:        Lognormal{40 * time.Second, 0.8},
		Lost:        0.05,
		PositiveTTL: 60 * time.Second,
		NegativeTTL: 900 * time.Second,
		Endpoint:    Uniform{60 * time.Second, 180 * time.Second},
		Principal:   Uniform{5 * time.Second, 30 * time.Second},
		Detection:   Uniform{30 * time.Second, 120 * time.Second},
		Reorder:     true,
		Lag:         2 * time.Minute,
	},
}

// LookupProfile finds a profile by its name.
func LookupProfile(name string) (Profile, error) {
	for _, p := range builtinProfiles {
		if p.Name == name {
			return p, nil
		}
	}
	return Profile{}, fmt.Errorf("dns profile %q: must be instant, fast, aws or hostile", name)
}

// Delay returns how long one attempt to send a DNS change takes to reach a name server. The first attempt
// includes the queueing delay (Enqueue). Later attempts, which are started by new API deployments, skip the
// queue.
func (p Profile) Delay(seed uint64, change string, attempt, authority int) time.Duration {
	d := p.Sync.Quantile(hashToUnitInterval(seed, change, attempt, stageSync, authority))
	if attempt == 0 {
		d += p.Enqueue.Quantile(hashToUnitInterval(seed, change, attempt, stageEnqueue, 0))
	}
	return d
}

// MaxDelay is the upper bound of Delay over all changes, attempts and name
// servers. The lag of a fault, including the profile's own, is added to it.
func (p Profile) MaxDelay() time.Duration { return p.Enqueue.Max() + p.Sync.Max() }

// IsLost reports whether an attempt to send a DNS change is lost, so that it reaches no name server.
func (p Profile) IsLost(seed uint64, change string, attempt int) bool {
	return p.Lost > 0 && hashToUnitInterval(seed, change, attempt, stageLost, 0) < p.Lost
}

// EndpointPendingDuration returns how long a new VPC endpoint stays in the state "pending".
func (p Profile) EndpointPendingDuration(seed uint64, endpoint string) time.Duration {
	return p.endpointDelay(seed, endpoint, stagePending)
}

// EndpointDeletingDuration returns how long a deleted VPC endpoint stays visible in the state
// "deleting".
func (p Profile) EndpointDeletingDuration(seed uint64, endpoint string) time.Duration {
	return p.endpointDelay(seed, endpoint, stageDeleting)
}

// NewPrincipalDelay returns the delay until a new user or role can be named in policies.
func (p Profile) NewPrincipalDelay(seed uint64, id string) time.Duration {
	return p.Principal.Quantile(hashToUnitInterval(seed, id, 0, stagePrincipal, 0))
}

// FunctionDelay returns how long a revision of a Lambda function takes to be ready. That is as long as for a new
// principal, or as for a new endpoint if the function needs network interfaces. A profile that does not delay principals
// does not delay functions either.
func (p Profile) FunctionDelay(seed uint64, revision string, needsInterfaces bool) time.Duration {
	delay := p.NewPrincipalDelay(seed, revision)
	if delay > 0 && needsInterfaces {
		return max(delay, p.EndpointPendingDuration(seed, revision))
	}
	return delay
}

// DetectionDelay returns how long a change of health goes unnoticed. event identifies the change.
func (p Profile) DetectionDelay(seed uint64, event string) time.Duration {
	return p.Detection.Quantile(hashToUnitInterval(seed, event, 0, stageDetection, 0))
}

// HealthDelay returns how long a noticed change of health takes to reach a name server. It waits in no queue.
func (p Profile) HealthDelay(seed uint64, event string, authority int) time.Duration {
	return p.Sync.Quantile(hashToUnitInterval(seed, event, 0, stageSync, authority))
}

func (p Profile) endpointDelay(seed uint64, endpoint string, s stage) time.Duration {
	return p.Endpoint.Quantile(hashToUnitInterval(seed, endpoint, 0, s, 0))
}

// laggingAuthority returns the authority that Lag delays.
func (p Profile) laggingAuthority(seed uint64) int {
	return int(hashToUnitInterval(seed, "", 0, stageLag, 0) * Authorities)
}

// A stage is an input to the hash in hashToUnitInterval, so that the different delays of one change get independent
// pseudo-random numbers. Schedules are recomputed from stored changes, so these constants must never
// change.
type stage uint64

const (
	stageEnqueue  stage = 1
	stageSync     stage = 2
	stageLost     stage = 3
	stagePending  stage = 4
	stageDeleting stage = 5
	stageLag      stage = 6

	stagePrincipal stage = 7
	stageDetection stage = 8
)

// hashToUnitInterval derives a deterministic pseudo-random number in (0, 1) by hashing its arguments. It applies
// FNV-1a to all of them, and then the finalizer of MurmurHash3, because FNV alone leaves the high bits of
// short inputs alike.
func hashToUnitInterval(seed uint64, id string, attempt int, s stage, authority int) float64 {
	const prime = 1099511628211
	h := uint64(14695981039346656037)
	word := func(v uint64) {
		for range 8 {
			h = (h ^ (v & 0xff)) * prime
			v >>= 8
		}
	}
	word(seed)
	for i := range len(id) {
		h = (h ^ uint64(id[i])) * prime
	}
	word(uint64(len(id)))
	word(uint64(attempt))
	word(uint64(s))
	word(uint64(authority))

	h ^= h >> 33
	h *= 0xff51afd7ed558ccd
	h ^= h >> 33
	h *= 0xc4ceb9fe1a85ec53
	h ^= h >> 33
	return (float64(h>>11) + 0.5) / (1 << 53)
}
