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

// RequireNames adds the requirement that each of the user's names exists or changes. A misspelt name does neither.
func (r Result) RequireNames(result *evidence.Result, names []string) {
	if len(names) == 0 || r.Commits == 0 {
		return
	}
	exist := result.Require("Every name of --name exists before or after the command")
	exist.Observe("")
	for _, name := range names {
		i := slices.IndexFunc(r.Questions, func(q Question) bool {
			return q.DNS && strings.EqualFold(q.Text, strings.TrimSuffix(name, "."))
		})
		switch {
		case i >= 0 && r.Questions[i].Changed:
			if places := r.Questions[i].unchangedPlaces(); len(places) > 0 {
				result.Exclude("The clients of %s, where the answer for %s did not change. Another zone may answer there.",
					strings.Join(places, ", "), name)
			}
		case i >= 0 && r.Questions[i].exists:
			result.Exclude("A change of %s, because the command did not change that name.", name)
		default:
			exist.Miss("No DNS server has known the name %s. Check its spelling, and the VPC of --from.", name)
		}
	}
	result.Exclude("Requests to the names of --name, which were only resolved, and their other records than A, such as AAAA.")
}

// unchangedPlaces returns the places whose answer the change does not affect.
func (q Question) unchangedPlaces() (places []string) {
	for _, w := range q.Windows {
		if w.State == Unchanged {
			places = append(places, w.Place)
		}
	}
	return places
}

func (c *ChangeTracker) measureDNSWindows(name string) Question {
	places := c.names[name]
	old := c.oldAnswers(places)
	progress, changed := c.progress[name]
	for id, s := range places {
		changed = changed || len(*s) > 0 && len(old) > 0 && s.last().answer != old[id]
	}
	q := Question{Text: name, DNS: true, DNSSpeed: c.clock.speed()}
	q.Resolution = Duration(float64(c.interval) * q.DNSSpeed)
	ids := slices.Sorted(maps.Keys(places))
	q.Before = old[ids[0]].text
	for _, s := range places {
		q.exists = q.exists || slices.ContainsFunc(*s, func(one sample) bool { return !slices.Contains(unknownNameAnswers, one.text) })
	}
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
