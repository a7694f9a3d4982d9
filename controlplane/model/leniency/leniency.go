// Package leniency finds the parts of a configuration that fail on AWS, but that a lenient cluster accepts.
// docs/reference/gaps.md lists the leniencies. The leader logs new findings, stack operations report them as events,
// and `postern warnings` and the console list them. Gaps finds what even strict mode does not check.
//
// The findings depend only on a View, except that imported certificates are checked against the clock and the
// system's certificate authorities.
package leniency

import (
	"cmp"
	"iter"
	"slices"

	"github.com/posternhq/postern/controlplane/model/mark"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Kind names a leniency or a kind of gap.
type Kind = mark.Kind

// Finding describes one thing that would fail on AWS.
type Finding struct {
	Kind Kind
	// Subject is the record that the finding is about.
	Subject state.Key
	// Related holds the IDs of other objects that are involved. A stack reports the finding if it contains the
	// subject or one of these objects.
	Related []string
	// Stage is set if the subject is an API, and the finding concerns only one of its stages.
	Stage string
	// Message says what happens on AWS and how to fix it, in full sentences.
	Message string
	// uses lists the settings of a gap of the kind no-effect.
	uses []mark.Use
	// backend is set if a gap concerns only the requests that lead to one backend.
	backend Backend
}

// Concerns reports whether the finding involves the object with this ID.
func (f Finding) Concerns(id string) bool {
	return f.Subject.ID == id || slices.Contains(f.Related, id)
}

// scope selects the objects to examine.
type scope struct {
	// account is empty for all accounts.
	account string
	// only limits the scope to one record of the account, unless it is nil.
	only *statev1.Record
}

func (s scope) contains(k state.Key) bool {
	if s.only != nil {
		return k == state.KeyOf(s.only.GetKey())
	}
	return s.account == "" || k.Account == s.account
}

// candidates returns the records of a type that the scope may contain.
func (s scope) candidates(v *state.View, t statev1.Type) iter.Seq[*statev1.Record] {
	if s.only == nil {
		return v.All(t)
	}
	return func(yield func(*statev1.Record) bool) {
		if s.only.GetKey().GetType() == t {
			yield(s.only)
		}
	}
}

// checks lists the functions that look for findings.
var checks = []func(*state.View, scope) []Finding{
	integrations,
	functions,
	layers,
	failingCalls,
	publicBuckets,
	egressRules,
	securityPolicies,
	domainNames,
	linkTargets,
	resolverRoutes,
	invalidSettings,
	inlineCode,
	invalidTemplates,
	firstImports,
}

// Find returns the findings about an account's objects, or about all objects if account is empty. The order is stable.
func Find(v *state.View, account string) []Finding { return find(v, scope{account: account}) }

func find(v *state.View, within scope) []Finding {
	var all []Finding
	for _, check := range checks {
		all = append(all, check(v, within)...)
	}
	return sorted(all)
}

// sorted puts findings in a stable order, and removes duplicates.
func sorted(all []Finding) []Finding {
	slices.SortFunc(all, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Subject.String(), b.Subject.String()), cmp.Compare(a.Message, b.Message))
	})
	return slices.CompactFunc(all, func(a, b Finding) bool { return a.Subject == b.Subject && a.Message == b.Message })
}

// records returns the records of a type in a scope.
func records(v *state.View, t statev1.Type, within scope) iter.Seq[*statev1.Record] {
	return func(yield func(*statev1.Record) bool) {
		for r := range within.candidates(v, t) {
			if within.contains(state.KeyOf(r.GetKey())) && !yield(r) {
				return
			}
		}
	}
}

// beside returns the key of a record in the same account and region as k.
func beside(k *statev1.Key, t statev1.Type, id string) state.Key {
	return state.Key{Type: t, Account: k.GetAccount(), Region: k.GetRegion(), ID: id}
}
