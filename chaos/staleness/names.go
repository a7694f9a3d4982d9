package staleness

import (
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/evidence"
)

// unknownNameAnswers lists the answers of a DNS server that do not show that a name exists.
var unknownNameAnswers = []string{"NXDOMAIN", "REFUSED", "SERVFAIL"}

// noAddress is the answer for a name that exists, but has no record of the requested type.
const noAddress = "no address"

func isExistingNameAnswer(text string) bool { return !slices.Contains(unknownNameAnswers, text) }

func isAddressAnswer(text string) bool {
	return text != "" && text != noAddress && isExistingNameAnswer(text)
}

// anyAnswer reports whether any place has ever given a matching answer.
func anyAnswer(places map[string]*sampleSeries, matches func(text string) bool) bool {
	for _, s := range places {
		if slices.ContainsFunc(*s, func(one sample) bool { return matches(one.text) }) {
			return true
		}
	}
	return false
}

// dnsQuery asks for the A or the AAAA records of a name.
type dnsQuery struct {
	name string
	ipv6 bool
}

func (q dnsQuery) String() string {
	if q.ipv6 {
		return q.name + " (AAAA)"
	}
	return q.name
}

// RequireNames adds the requirements for the user's names, which are in lower case and have no final dot. Each name
// must exist or change, which a misspelt name does not. A change must also replace the old addresses everywhere.
func (r Result) RequireNames(result *evidence.Result, names []string) {
	if len(names) == 0 || r.Commits == 0 {
		return
	}
	exist := result.Require("Every name of --name exists, and any change of it reaches the client")
	exist.Observe("")
	for _, name := range names {
		v4 := r.questionFor(dnsQuery{name: name})
		v6 := r.questionFor(dnsQuery{name: name, ipv6: true})
		switch {
		case v4.replacesAddresses() && v6.exists && !v6.Changed:
			exist.Miss("The A records of %s changed, but its AAAA records did not. IPv6 clients keep the old addresses.", name)
		case v4.Changed || v6.Changed:
			r.requireCompleteChange(result, exist, v4)
			r.requireCompleteChange(result, exist, v6)
		case v4.exists:
			result.Exclude("A change of %s, because the command did not change that name.", name)
		default:
			exist.Miss("No DNS server has known the name %s. Check its spelling, and the VPC of --from.", name)
		}
	}
	result.AddLimit("Requests to the names of --name, which were only resolved, and their other records than A and AAAA.")
}

// questionFor returns the zero Question if a query was not measured.
func (r Result) questionFor(query dnsQuery) Question {
	for _, q := range r.Questions {
		if q.query == query {
			return q
		}
	}
	return Question{}
}

func (q Question) replacesAddresses() bool {
	return slices.ContainsFunc(q.Windows, func(w Window) bool { return w.State == Changed && isAddressAnswer(w.Before) })
}

// keptAddresses returns the addresses that are in both the old and the new answer of a place that has changed.
func (q Question) keptAddresses() (kept []string) {
	for _, w := range q.Windows {
		for address := range strings.FieldsSeq(w.Before) {
			if w.State == Changed && slices.Contains(strings.Fields(w.After), address) && !slices.Contains(kept, address) {
				kept = append(kept, address)
			}
		}
	}
	return kept
}

// requireCompleteChange examines the places whose answer a change does not affect. Such places are normal, because a private
// zone is visible only in its VPCs. The evidence is missing if the client uses such a place, or if the place still gives the
// addresses that the change has replaced elsewhere.
func (r Result) requireCompleteChange(result *evidence.Result, complete *evidence.Requirement, q Question) {
	if kept := q.keptAddresses(); len(kept) > 0 {
		result.Exclude("The clients that still use %s. The new answer for %s contains these old addresses too.",
			strings.Join(kept, ", "), q.Text)
	}
	var unaffected []string
	for _, w := range q.Windows {
		alreadyNew := slices.ContainsFunc(q.Windows, func(other Window) bool { return other.State == Changed && other.After == w.Before })
		replaced := slices.ContainsFunc(q.Windows, func(other Window) bool { return other.State == Changed && other.Before == w.Before })
		switch {
		case w.State != Unchanged || alreadyNew:
		case slices.Contains(r.clientResolvers, w.Place), replaced && isAddressAnswer(w.Before):
			complete.Miss("%s still answers %s with %s, because it does not use the changed zone. `postern dns explain %s` shows why.",
				w.Place, q.Text, w.Before, q.query.name)
		default:
			unaffected = append(unaffected, w.Place)
		}
	}
	if len(unaffected) > 0 {
		result.Exclude("The clients of %s, where the answer for %s did not change. Another zone may answer there.",
			strings.Join(unaffected, ", "), q.Text)
	}
}

func (c *ChangeTracker) measureDNSWindows(query dnsQuery) Question {
	places := c.names[query]
	old := c.oldAnswers(places)
	progress, changed := c.progress[query.name]
	for id, s := range places {
		changed = changed || len(*s) > 0 && len(old) > 0 && s.last().answer != old[id]
	}
	q := Question{Text: query.String(), DNS: true, DNSSpeed: c.clock.speed(), query: query}
	q.Resolution = Duration(float64(c.interval) * q.DNSSpeed)
	ids := slices.Sorted(maps.Keys(places))
	// A private name has addresses only at some places.
	known := slices.IndexFunc(ids, func(id string) bool { return isAddressAnswer(old[id].text) })
	q.Before = old[ids[max(known, 0)]].text
	q.exists = anyAnswer(places, isExistingNameAnswer)
	if !changed {
		return q
	}
	commit := c.commits[max(slices.IndexFunc(c.commits, func(l history.Line) bool { return l.Version == progress.Version }), 0)]
	at := c.commitTime(commit)
	q.Version, q.Operation = commit.Version, commit.Key
	for _, id := range ids {
		classify := func(s sample) (answerClass, int64) {
			if s.answer == old[id] {
				return oldAnswer, at
			}
			return newAnswer, 0
		}
		w := c.measureWindow(id, *places[id], old[id], at, classify, c.clock.at)
		pending := slices.Contains(progress.Members, id)
		switch {
		case w.State == Changed && pending:
			// A resolver returns to the old answer if it next asks a name server that lacks the change.
			w.State = MayRevert
		case w.State == StillOld && !pending:
			// The change does not affect this place. For example, a VPC with private DNS resolves every
			// API's name, whether or not the name exists.
			w = Window{Place: id, State: Unchanged, Before: w.Before, After: w.After}
		}
		q.Changed = q.Changed || w.State == Changed || pending
		q.Windows = append(q.Windows, w)
	}
	if !q.Changed {
		q.Windows = nil
	}
	return q
}
