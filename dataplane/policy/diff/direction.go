package diff

import (
	"slices"

	"github.com/posternhq/postern/dataplane/policy"
)

// direction is one way in which two decisions may differ, such as newly allowed or newly denied.
type direction struct {
	name string
	slot func(*Result) **Witness
	// isLoss is true if the new policy is the stricter one.
	isLoss bool
	// isOfDeny is true if the stricter policy denies explicitly, as a private API without a policy does, and the other one is silent.
	isOfDeny bool
	// statement, if set, limits the search to the requests of one element of changedStatements.
	statement *int
}

const (
	newlyAllowed = "newly_allowed"
	newlyDenied  = "newly_denied"
)

var directions = []direction{
	{name: newlyAllowed, slot: func(r *Result) **Witness { return &r.NewlyAllowed }},
	{name: newlyDenied, slot: func(r *Result) **Witness { return &r.NewlyDenied }, isLoss: true},
	{name: "newly_explicit", slot: func(r *Result) **Witness { return &r.NewlyExplicit }, isLoss: true, isOfDeny: true},
	{name: "newly_silent", slot: func(r *Result) **Witness { return &r.NewlySilent }, isOfDeny: true},
}

// goals returns the formulas that a request must satisfy for the two policies to differ in this direction. The first formula is
// logically redundant, but lets the search skip the statements that both policies share. For example, a newly allowed request
// must match an added Allow or a removed Deny.
func (d *direction) goals(p *problem) []*formula {
	from, to := p.old, p.new
	if d.isLoss {
		from, to = to, from
	}
	ofDeny := []*formula{some(from.changedDeny...), from.denies(), to.silent()}
	switch {
	case p.given.attachment == nil && d.isOfDeny:
		return ofDeny
	case p.given.attachment == nil:
		return []*formula{some(slices.Concat(to.changedAllow, from.changedDeny)...), to.allows(), not(from.allows())}
	case d.isOfDeny && from.isAbsent:
		return append(p.gains(from, to), to.silent())
	case d.isOfDeny:
		return slices.Concat(ofDeny, p.gains(from, to), []*formula{truth(!to.isAbsent)})
	}
	return append(p.gains(from, to), some(truth(to.isAbsent), some(to.allow...)))
}

// shows reports whether the grades of a caller's request differ in this direction, and returns the text for Witness.When.
func (d *direction) shows(g *given, caller *policy.Principal, from, to grade) (when string, ok bool) {
	if d.isLoss {
		from, to = to, from
	}
	isAllow := func(g grade) bool { return verdicts[g].Effect == policy.Allow }
	switch {
	case g.attachment == nil && d.isOfDeny:
		return "", from == denied && verdicts[to].Effect == policy.Silent
	case g.attachment == nil:
		return "", isAllow(to) && !isAllow(from)
	case d.isOfDeny != ((from == denied || from == noPolicy) && to == unmentioned):
		return "", false
	}
	c, ok := g.circumstanceOfGain(caller, from, to)
	if from < allowedByAccount && to != noPolicy {
		// The two decisions explain themselves.
		return "", ok
	}
	return c.text, ok
}

// MayGain reports whether a caller gains access, or that could not be ruled out. It needs Options.Attachment.
func (r Result) MayGain() bool {
	return slices.ContainsFunc(directions, func(d direction) bool {
		return !d.isLoss && (*d.slot(&r) != nil || slices.Contains(r.Undecided, d.name))
	})
}
