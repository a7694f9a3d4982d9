package measure

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/staleness"
)

func succeeded(kind history.Kind, target string, at int64, version uint64) history.Line {
	return history.Line{Kind: kind, Target: target, Outcome: history.OK, Status: 200, Call: at, Return: at, Version: version}
}

// Version 2 is written at 1 s, and version 3 at 6 s, during a fault from 5 s to 10 s.
func TestAnswerAboutStaleness(t *testing.T) {
	for _, c := range []struct {
		// shownAt holds the seconds at which the edge first shows the two versions.
		shownAt [2]int64
		want    string
	}{
		{[2]int64{1, 6}, "API calls were not affected"},
		{[2]int64{1, 9}, `API calls kept succeeding, but changes took up to (2\.9\d*|3)s to reach edge1`},
		{[2]int64{4, 9}, "API calls were not affected"},
		{[2]int64{1, 99}, `a change had not reached edge1 after 13\.9`},
		// The time before the fault ends at 5 s, so it excuses only 4 s of the 6 s.
		{[2]int64{12, 12}, `changes took up to (5\.9\d*|6)s`},
	} {
		s := &Set{Epoch: epoch}
		shown := uint64(1)
		for at := int64(0); at < 20e6; at += 1e5 {
			for i, writtenAt := range []int64{1e6, 6e6} {
				if at == writtenAt {
					s.Add(succeeded(history.Write, "n1", at, uint64(2+i)))
				}
				if at == c.shownAt[i]*1e6 {
					shown++
				}
			}
			s.Add(succeeded(history.Invoke, "edge1", at, shown))
			s.Add(history.Line{Kind: history.Invoke, Target: history.Edges, ViaService: true, Outcome: history.OK, Call: at, Return: at})
		}
		got := strings.Join(s.Summary([]Step{step(5, 10)}).Answer(), " ")
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%v: got %q, want %q", c.shownAt, got, c.want)
		}
	}
}

func TestDNSProfileExplainsStaleness(t *testing.T) {
	for _, c := range []struct {
		// A Lookup goes to a name server, and a Resolve to a resolver.
		kind      history.Kind
		seconds   int64
		isUnusual bool
	}{
		{history.Lookup, 3, false},
		{history.Lookup, 6, true},
		{history.Resolve, 6, false},
		{history.Resolve, 9, true},
	} {
		s := &Set{Epoch: epoch}
		s.SetDNSDelays(DNSDelays{NameServers: 3 * time.Second, Resolvers: 6 * time.Second})
		write := succeeded(history.Write, "n1", 6e6, 2)
		write.Key = history.Association + "api"
		write.Value = "added"
		s.Add(write)
		for at := int64(0); at < 20e6; at += 1e5 {
			query := succeeded(c.kind, "dns1", at, 0)
			query.Key = "api-vpce-1.example"
			if at >= write.Return+c.seconds*1e6 {
				query.Value = "10.0.0.4"
			}
			s.Add(query)
		}
		periods := map[experiment.Period]staleness.Summary{experiment.PeriodDuring: s.Staleness.Summary()}
		got := s.unusualStaleness(periods, history.DNS)
		if (got != nil) != c.isUnusual || s.unusualStaleness(periods, history.Edges) != nil {
			t.Errorf("got the staleness %v, want %+v for DNS alone", got, c)
		}
	}
}
