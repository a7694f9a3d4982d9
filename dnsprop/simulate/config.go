package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/posternhq/postern/dnsprop/client"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/resolver"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Operation is the effect of the changes on their names.
type Operation string

const (
	// Associate adds a name.
	Associate Operation = "associate"
	// Disassociate removes an existing name.
	Disassociate Operation = "disassociate"
	// Reassociate removes an existing name and, after Gap, adds it again.
	Reassociate Operation = "reassociate"
)

// Config configures a simulation. Its times are durations on the simulated DNS clock, measured from the
// commit of the change. Negative times are before the commit.
type Config struct {
	// Profile names the delay model. Custom holds the model's definition, unless it is a built-in profile.
	Profile string
	Custom  *statev1.DnsProfile
	Seed    uint64

	// Changes is the number of changes. Each has its own name, which every client
	// queries.
	Changes   int
	Operation Operation
	// Gap is the time between removal and addition for Reassociate.
	Gap time.Duration
	// Deployments are the times at which the API is deployed. Each deployment sends the DNS change again,
	// unless all authorities already serve it permanently.
	Deployments []time.Duration
	Faults      []Fault

	Resolvers int
	// Cache holds the options of each resolver. Capacity is unused, because a resolver caches only one
	// name.
	Cache resolver.Options
	// Clients are spread evenly over the resolvers.
	Clients int
	// Mix divides the clients into groups with different DNS caches, such as a JVM's or a browser's. If it
	// is empty, clients cache nothing.
	Mix []Share

	// Every is the time between two queries of a client: exactly if Periodic is set,
	// otherwise on average.
	Every    time.Duration
	Periodic bool
	// Clients query from Begin until Duration.
	Begin, Duration time.Duration

	// Commit is the instant of the commit. If it is zero, a default is used.
	Commit time.Time
	// Workers is the number of goroutines that share the work. 0 means one.
	Workers int
	// Progress, if not nil, is called from time to time, by any goroutine, with the
	// fraction of the work that is done.
	Progress func(done float64)
	// Observe, if not nil, is called with every answer, by one goroutine.
	Observe func(Answer)
}

// Share is a group of clients with the same cache. Its size is proportional to
// its weight.
type Share struct {
	Cache  client.Cache
	Weight int
}

// Fault is a simulated DNS fault, with the time at which it starts.
type Fault struct {
	// DnsFault supplies the kind, place and lag. The fault affects the names of all changes.
	*statev1.DnsFault
	From time.Duration
	// For is how long the fault lasts. Zero means until the end of the simulation.
	For time.Duration
}

// Bounds of a Config.
const (
	maxResolvers = 1_000_000_000
	maxClients   = 1_000_000_000
	// maxTogether limits the clients of one resolver, which are all in memory at the same time.
	maxTogether   = 20_000_000
	maxChanges    = 1_000_000
	maxTime       = 365 * 24 * time.Hour
	maxQueries    = 1e13
	maxShares     = 256
	maxFaults     = 64
	maxDeployment = 32
)

// Check validates the Config. The error begins with the name of the flag of
// `postern dns simulate` that it refers to.
func (c *Config) Check() error {
	if _, err := propagation.ResolveProfile(c.Profile, c.Custom); err != nil {
		return fmt.Errorf("profile: %w", err)
	}
	for _, n := range []struct {
		name       string
		value, max int
	}{
		{"changes", c.Changes, maxChanges},
		{"resolvers", c.Resolvers, maxResolvers},
		{"clients", c.Clients, maxClients},
	} {
		if n.value < 1 || n.value > n.max {
			return fmt.Errorf("%s %d: must be 1 to %d", n.name, n.value, n.max)
		}
	}
	for _, d := range []struct {
		name            string
		value, min, max time.Duration
	}{
		{"queries", c.Every, time.Microsecond, maxTime},
		{"duration", c.Duration, time.Millisecond, maxTime},
		{"before", max(-c.Begin, 0), 0, maxTime},
		{"wait", max(c.Begin, 0), 0, maxTime},
		{"gap", c.Gap, 0, maxTime},
	} {
		if d.value < d.min || d.value > d.max {
			return fmt.Errorf("%s %v: must be from %v to %v", d.name, d.value, d.min, d.max)
		}
	}
	most := (c.Clients + c.Resolvers - 1) / c.Resolvers
	total := float64(c.Clients) * float64(c.Changes) * (c.Duration - c.Begin).Seconds() / c.Every.Seconds()
	switch {
	case !slices.Contains([]Operation{Associate, Disassociate, Reassociate}, c.Operation):
		return fmt.Errorf("operation %q: must be %s, %s or %s", c.Operation, Associate, Disassociate, Reassociate)
	case c.Cache.Capacity != 0:
		return errors.New("resolver-cache: capacity has no effect here, because names are simulated one at a time")
	case c.Gap != 0 && c.Operation != Reassociate:
		return fmt.Errorf("gap %v: only valid for operation %s", c.Gap, Reassociate)
	case c.Begin >= c.Duration:
		return fmt.Errorf("wait %v: must be shorter than the simulation, which ends after %v", c.Begin, c.Duration)
	case most > maxTogether:
		return fmt.Errorf("clients %d: %d would share a resolver, at most %d can; use more resolvers", c.Clients, most, maxTogether)
	case c.Every/time.Duration(most) < time.Microsecond:
		return fmt.Errorf("queries: the %d clients of a resolver would send more than one query per microsecond", most)
	case total > maxQueries:
		return fmt.Errorf("queries: there would be %.0e of them, must be at most %.0e", total, float64(maxQueries))
	}
	return cmp.Or(c.checkMix(), c.checkFaults())
}

func (c *Config) checkMix() error {
	if len(c.Mix) > maxShares {
		return fmt.Errorf("client-cache: %d kinds, more than %d", len(c.Mix), maxShares)
	}
	for _, s := range c.Mix {
		if s.Weight < 1 || s.Weight > maxWeight {
			return fmt.Errorf("client-cache %s: weight %d: must be 1 to %d", s.Cache.Name, s.Weight, maxWeight)
		}
	}
	return nil
}

func (c *Config) checkFaults() error {
	if len(c.Deployments) > maxDeployment {
		return fmt.Errorf("deploy: %d deployments, more than %d", len(c.Deployments), maxDeployment)
	}
	for _, d := range c.Deployments {
		if d < 0 || d > maxTime {
			return fmt.Errorf("deploy %v: must be 0 to %v after the change", d, maxTime)
		}
	}
	if len(c.Faults) > maxFaults {
		return fmt.Errorf("fault: %d faults, more than %d", len(c.Faults), maxFaults)
	}
	for _, f := range c.Faults {
		if err := f.validate(); err != nil {
			return fmt.Errorf("fault: %w", err)
		}
	}
	return nil
}

func (f Fault) validate() error {
	if err := propagation.CheckFault(f.DnsFault); err != nil {
		return err
	}
	if propagation.IsDegradation(f.DnsFault) {
		return fmt.Errorf("%s is not simulated; inject it into a cluster with postern fault add", f.GetKind())
	}
	if !propagation.AffectsDNS(f.DnsFault) {
		return fmt.Errorf("%s affects interfaces of endpoints, which are not simulated", f.GetKind())
	}
	if f.GetName() != "" || f.GetZone() != "" {
		return fmt.Errorf("%s affects all names here; leave out the name and the zone", f.GetKind())
	}
	if f.For < 0 || f.For > maxTime || f.From < -maxTime || f.From > maxTime {
		return fmt.Errorf("%s from %v for %v: times must be within %v", f.GetKind(), f.From, f.For, maxTime)
	}
	return nil
}
