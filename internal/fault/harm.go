package fault

import "slices"

// Harm is what a fault does to the requests that meet it. Greater values are worse.
type Harm int

// These are the degrees of harm.
const (
	Harmless Harm = iota
	// MayFail means that the result depends on something that an explanation does not know, such as a client's timeout.
	MayFail
	FailsSome
	FailsAll
)

// harms holds the harm of each fault that an explanation of a request shows as a hop of its own, if the fault applies to
// all traffic. TestEveryFaultIsAccountedFor lists how explanations learn of the other faults.
var harms = map[Kind]map[Effect]Harm{
	Link: {
		Cut:       FailsAll,
		Blackhole: FailsAll,
		Firewall:  FailsAll,
		Reset:     FailsAll,
		Corrupt:   FailsAll,
		Loss:      FailsAll,
		Delay:     MayFail,
		Rate:      MayFail,
		Duplicate: Harmless,
		Reorder:   Harmless,
	},
	Backend: {Refuse: FailsAll, Slow: MayFail, Cut: MayFail},
	// Signatures, tokens and cached responses expire by the clock of the edge.
	Clock: {Jump: MayFail, Rate: MayFail},
}

// Harm returns what the fault does to the requests that meet it.
func (f Fault) Harm() Harm {
	harm := harms[f.Kind][f.Effect]
	isShare := f.Percent > 0 && f.Percent < 100
	switch {
	case f.Kind == Clock && !f.SkewsClock():
		return Harmless
	case harm != FailsAll:
		return harm
	case f.First > 0, f.Effect == Loss && isShare:
		// The first requests may be over, and lost packets are sent again.
		return MayFail
	case isShare:
		return FailsSome
	}
	return FailsAll
}

// AffectsClientsOf reports whether the fault applies to the connections that a process accepts.
func (f Fault) AffectsClientsOf(process string) bool {
	out, in := f.directions(process, &peer{name: Clients})
	return out || in
}

// AffectsCalls reports whether the fault applies to the connections that a process opens to a HOST:PORT.
func (f Fault) AffectsCalls(process, address string) bool {
	out, in := f.directions(process, &peer{dialled: address})
	return out || in
}

// AffectsClockOf reports whether the fault changes the clock of a process.
func (f Fault) AffectsClockOf(process string) bool {
	return f.Kind == Clock && slices.Contains(f.On, process)
}

// Texts returns the texts of the faults in force.
func (s *Set) Texts() []string {
	var texts []string
	faults, _ := s.List()
	for _, f := range faults {
		texts = append(texts, f.Fault.String())
	}
	return texts
}
