package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

// TestProgress judges histories of a minute, in which each of three nodes receives a write at a fixed interval. The
// writes fail from 10 s until stallEnds.
func TestProgress(t *testing.T) {
	faultAt := func(from, to int, text, members string) string {
		value := strings.ReplaceAll(text, " ", "_")
		return fmt.Sprintf("%d %[1]d fault key=%[3]s value=%[3]s members=%[4]s\n%[2]d %[2]d healed key=%[3]s\n",
			1000*from, 1000*to, value, members)
	}
	const voters = "0 0 voters members=n1,n2,n3\n"
	shortKill := voters + faultAt(10, 12, "process n1 kill", "n1")
	for _, c := range []struct {
		name, events string
		stallEnds    int
		// every is the interval between writes in milliseconds, or 0 for 500.
		every int
		want  Result
	}{
		{"an election", shortKill, 13, 0, Held},
		{"just within the bound", shortKill, 29, 0, Held},
		{"stuck until the end", shortKill, 99, 0, Violated},
		{"stuck in the middle of the run", shortKill, 35, 0, Violated},
		{"stuck while a minority is down", voters + faultAt(10, 50, "process n1 kill", "n1"), 45, 0, Violated},
		{"stuck while a minority is cut off", voters + faultAt(10, 50, "links n1 n2,n3 cut", "n1,n2,n3"), 45, 0, Violated},
		{"stuck in a partial partition", voters + faultAt(10, 50, "link n1 n2 blackhole", "n1,n2"), 45, 0, Violated},
		{"stuck under a mild fault", voters + faultAt(10, 50, "disk n1,n2 slow 50ms", "n1,n2"), 45, 0, Violated},
		{"stuck while the edges are cut off", shortKill + faultAt(9, 50, "links edge1 n1,n2,n3 cut", "edge1,n1,n2,n3"), 45, 0, Violated},
		{"stuck without any fault", voters, 45, 0, Violated},
		{"no majority", voters + faultAt(10, 50, "process n1,n2 kill", "n1,n2"), 52, 0, Held},
		{"no majority after two faults", voters + faultAt(10, 50, "disk n1 hang", "n1") + faultAt(10, 50, "link n2 n3 cut", "n2,n3"), 52, 0, Held},
		{"the majority keeps changing", shortKill + faultAt(12, 25, "process n2 pause", "n2") + faultAt(25, 40, "process n3 pause", "n3"), 42, 0, Held},
		{"a very slow node", voters + faultAt(10, 50, "disk n1 slow 10s", "n1"), 52, 0, Held},
		{"the clients are cut off", voters + faultAt(10, 50, "links clients n1,n2,n3 cut", "clients,n1,n2,n3") + shortKill, 52, 0, Held},
		{"a fourth voter may exist", "0 0 voters members=n1,n2,n3 values=n4\n" + faultAt(10, 50, "process n1 kill", "n1"), 52, 0, Held},
		{"a removed node does not count", voters + "5000 5000 voters members=n2,n3\n" + faultAt(10, 50, "process n2 kill", "n2"), 52, 0, Held},
		{"a transfer extends the bound", voters + faultAt(20, 22, "cluster transfer from n1", "n1"), 31, 0, Held},
		{"a transfer that hangs excuses little", voters + faultAt(10, 50, "cluster transfer from n1", "n1"), 45, 0, Violated},
		{"no fault", voters, 0, 0, NotExercised},
		{"the run ends too early to tell", voters + faultAt(10, 50, "process n1,n2 kill", "n1,n2"), 99, 0, NotExercised},
		{"no write after the last fault", shortKill + faultAt(55, 61, "process n2 kill", "n2"), 13, 0, NotExercised},
		{"too few writes to tell", shortKill, 45, 10_000, NotExercised},
		{"the voters are unknown", faultAt(10, 12, "process n1 kill", "n1"), 45, 0, NotExercised},
	} {
		t.Run(c.name, func(t *testing.T) {
			var lines []history.Line
			for text := range strings.Lines(c.events) {
				lines = append(lines, line(t, text))
			}
			for ms := 0; ms < 60_000; ms += max(c.every, 500) {
				outcome := history.OK
				if ms >= 10_000 && ms < 1000*c.stallEnds {
					outcome = history.Unknown
				}
				for _, node := range []string{"n1", "n2", "n3"} {
					lines = append(lines, line(t, fmt.Sprintf("%d %d write at=%s outcome=%s", ms+1, ms+5, node, outcome)))
				}
			}
			slices.SortStableFunc(lines, func(a, b history.Line) int { return int(a.Return - b.Return) })
			checkers := New(Config{Progress: 20 * time.Second})
			for _, l := range lines {
				checkers.Add(l)
			}
			if v := checkers.Verdict(16); v.Result != c.want {
				t.Errorf("the guarantee is %s (%s), want %s", v.Result, v.Why, c.want)
			}
		})
	}
}

func TestProgressBehindAFirewall(t *testing.T) {
	for writable, want := range map[string]Result{"n1": Violated, "n2": Held} {
		checkers := New(Config{Progress: 20 * time.Second})
		checkers.Add(line(t, "0 0 voters members=n1,n2,n3"))
		checkers.Add(line(t, "0 0 fault key=1 value=link_n2,n3_n1_firewall members=n1,n2,n3"))
		for ms := 1; ms < 25_000; ms += 500 {
			for _, node := range []string{"n1", "n2", "n3"} {
				outcome := history.Unknown
				if node == writable {
					outcome = history.OK
				}
				checkers.Add(line(t, fmt.Sprintf("%d %d write at=%s outcome=%s", ms, ms+5, node, outcome)))
			}
		}
		if v := checkers.Verdict(16); v.Result != want {
			t.Errorf("with writes only at %s, the guarantee is %s (%s), want %s", writable, v.Result, v.Why, want)
		}
	}
}
