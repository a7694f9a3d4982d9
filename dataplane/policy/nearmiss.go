package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// NearMiss is a single change to a denied request that would make the policy
// allow it. The change was verified by evaluation.
type NearMiss struct {
	// Element names the part of the request to change: "principal", "resource" or a condition key. The
	// action is never changed, because that would make it a different operation.
	Element string `json:"element"`
	// Value is a value that would be allowed, empty if Absent.
	Value string `json:"value,omitempty"`
	// Absent is true if the key would have to be absent, or the caller anonymous.
	Absent bool `json:"absent,omitempty"`
	// Text describes the change, such as: if aws:SourceVpce were "vpce-1".
	Text string `json:"text"`
}

// place identifies one part of a request: a condition key, the time, the caller, the resource or the
// action. To explain a denial, Explain changes one such part at a time and checks whether the request is
// then allowed. It never changes the action.
type place struct {
	kind placeKind
	// key is set for placeKey.
	key keyRef
}

type placeKind uint8

const (
	placeKey placeKind = iota
	placeTime
	placePrincipal
	placeResource
	placeAction
)

// placeOfKey returns the part of a request that determines a condition key's value. For example, both time
// keys depend on the request's time, and aws:PrincipalArn on the caller.
func placeOfKey(k *keyRef) place {
	switch k.key {
	case KeyCurrentTime, KeyEpochTime:
		return place{kind: placeTime}
	case KeyPrincipalARN:
		return place{kind: placePrincipal}
	}
	return place{kind: placeKey, key: *k}
}

func (p place) same(q place) bool { return p.kind == q.kind && p.key.name == q.key.name }

// candidate is a change to try on a denied request. The function apply makes the change. If the policy then
// allows the request, miss is added to the explanation.
type candidate struct {
	miss  NearMiss
	apply func(*Request)
	// source is the policy value from which the change was derived. Only one successful change is reported
	// for each source.
	source string
}

// nearMisses returns single changes to a denied request that would make the policy allow it. It changes one
// part of the request at a time, such as one condition key, to values derived from the statements.
//
// If no statement applies, it tries each part that is the only reason why some Allow does not apply. If a
// Deny applies, it tries the parts that the Deny tests. Each changed request is then evaluated against the
// whole policy.
func (x *explainer) nearMisses(d Decision) []NearMiss {
	var out []NearMiss
	tries := maxNearTries
	for _, p := range x.changeable(d) {
		found, source := 0, ""
		for _, c := range x.candidates(p, d) {
			if c.source != "" && c.source == source {
				continue
			}
			if tries == 0 || len(out) == maxNearMisses {
				return out
			}
			tries--
			changed := *x.req
			c.apply(&changed)
			if x.full.Eval(&changed).Effect != Allow {
				continue
			}
			out = append(out, c.miss)
			source = c.source
			if found++; found == maxNearPerPlace {
				break
			}
		}
	}
	return out
}

// changeable returns the parts of the request whose change could reverse the decision. Condition keys come
// first, and each kind is in document order.
func (x *explainer) changeable(d Decision) []place {
	var out []place
	add := func(p place) {
		if p.kind != placeAction && len(out) < maxNearTries && !slices.ContainsFunc(out, p.same) {
			out = append(out, p)
		}
	}
	switch d.Effect {
	case Silent:
		for i := range x.tests {
			if p, alone := x.onlyFailure(i); alone && !x.doc.statements[i].deny {
				add(p)
			}
		}
	case ExplicitDeny:
		for _, t := range x.tests[d.Statement] {
			add(t.place())
		}
	}
	slices.SortStableFunc(out, func(p, q place) int { return int(p.kind) - int(q.kind) })
	return out
}

// onlyFailure returns the one part of the request that keeps statement i from applying. alone is false if
// there are several such parts, or none.
func (x *explainer) onlyFailure(i int) (p place, alone bool) {
	for j := range x.tests[i] {
		t := &x.tests[i][j]
		switch {
		case t.holds:
		case !alone:
			p, alone = t.place(), true
		case !p.same(t.place()):
			return p, false
		}
	}
	return p, alone
}

// maxNearCandidates limits how many alternative values are tried for one part of a denied request, in the
// search for a change that gets it allowed.
const maxNearCandidates = 24

// candidates returns the changes to try for the part p of a denied request. Values from the statements that
// caused the denial come first: the deciding Deny, or each Allow that fails only because of p.
func (x *explainer) candidates(p place, d Decision) []candidate {
	c := collector{explainer: x, place: p, seen: make(map[string]bool)}
	concerned := func(i int) bool {
		if d.Effect == ExplicitDeny {
			return i == d.Statement
		}
		q, alone := x.onlyFailure(i)
		return alone && q.same(p) && !x.doc.statements[i].deny
	}
	for _, first := range [...]bool{true, false} {
		for i := range x.tests {
			if concerned(i) != first {
				continue
			}
			for j := range x.tests[i] {
				if t := &x.tests[i][j]; len(c.list) < maxNearCandidates && p.same(t.place()) {
					c.take(t)
				}
			}
		}
	}
	c.takeGeneral()
	return c.list
}

// signedAs replaces the caller of the request, and removes all keys that
// describe the previous one.
func signedAs(r *Request, p *Principal) {
	r.SetPrincipal(p)
	r.Extra = maps.Clone(r.Extra)
	maps.DeleteFunc(r.Extra, func(name string, _ []string) bool {
		k := refKey(name)
		return k.key == keyTag || k.key == keyOrgPaths || k.key >= KeyPrincipalARN && k.key <= KeyViaAWSService
	})
}

// setKey sets a key to one value, or makes it absent.
func setKey(r *Request, k *keyRef, value string, absent bool) {
	r.Extra = maps.Clone(r.Extra)
	delete(r.Extra, k.name)
	switch {
	case absent && k.key < numKeys:
		r.Unset(k.key)
	case absent:
		r.Principal = r.Principal.without(k)
	case k.key < numKeys:
		r.Set(k.key, value)
	default:
		if r.Extra == nil {
			r.Extra = make(map[string][]string)
		}
		r.Extra[k.name] = []string{value}
	}
}

// without returns a copy of the principal that has no value for the condition key k, which is one of its
// tags or its organization paths.
func (p *Principal) without(k *keyRef) *Principal {
	if p == nil || k.key != keyTag && k.key != keyOrgPaths {
		return p
	}
	q := *p
	if k.key == keyOrgPaths {
		q.OrgPaths = nil
	} else {
		q.Tags = maps.Clone(q.Tags)
		delete(q.Tags, k.tag)
	}
	return &q
}

// setTime changes the time of the request, and with it both time keys.
func setTime(r *Request, at time.Time) {
	for _, k := range [...]Key{KeyCurrentTime, KeyEpochTime} {
		r.Unset(k)
		r.Extra = maps.Clone(r.Extra)
		delete(r.Extra, strings.ToLower(k.String()))
	}
	r.Time = at
}

// resourceWords describes how a resource differs from the current one: by its
// stage, method or path.
func resourceWords(now, then string) string {
	a, b := strings.SplitN(now, "/", 4), strings.SplitN(then, "/", 4)
	if len(a) != 4 || len(b) != 4 || a[0] != b[0] {
		return "the resource were " + plain(then)
	}
	var words []string
	for i, name := range [...]string{1: "stage", 2: "method", 3: "path"} {
		if a[i] == b[i] {
			continue
		}
		value := b[i]
		if i == 3 {
			value = "/" + value
		}
		words = append(words, fmt.Sprintf("the %s were %s", name, plain(value)))
	}
	return strings.Join(words, " and ")
}
