package check

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

// line reads one line of a short notation: two times in milliseconds, the kind, and
// fields as name=value.
func line(t *testing.T, text string) history.Line {
	t.Helper()
	words := strings.Fields(text)
	var l history.Line
	if _, err := fmt.Sscan(words[0]+" "+words[1], &l.Call, &l.Return); err != nil {
		t.Fatalf("parsing the times of %q failed: %v", text, err)
	}
	l.Call, l.Return, l.Kind = l.Call*1000, l.Return*1000, history.Kind(words[2])
	if l.Kind < "a" || strings.Contains("fault lifted lapsed returning voters healed name place leader state bound machine hits stale unserved", words[2]) {
		l.Outcome = ""
	} else {
		l.Outcome = history.OK
	}
	for _, word := range words[3:] {
		name, value, _ := strings.Cut(word, "=")
		value = strings.ReplaceAll(value, "_", " ")
		switch name {
		case "key":
			l.Key = value
		case "at":
			l.Target = value
		case "by":
			l.Client = value
		case "value":
			l.Value = value
		case "values":
			l.Values = strings.Split(value, ",")
		case "members":
			l.Members = strings.Split(value, ",")
		case "outcome":
			l.Outcome = history.Outcome(value)
		case "version":
			_, _ = fmt.Sscan(value, &l.Version)
		case "ttl":
			_, _ = fmt.Sscan(value, &l.TTL)
		case "within":
			_, _ = fmt.Sscan(value, &l.Within)
			l.Within *= 1000
		default:
			t.Fatalf("%q: what is %s?", text, word)
		}
	}
	return l
}

const (
	crash = "15 15 fault key=1 value=process_n1_kill members=n1\n"
	// An edge with a staleness bound of a second is cut off from both nodes.
	unconfirmed = "0 0 bound at=edge1 within=1000\n0 0 state at=n1 version=1\n0 0 state at=n2 version=1\n1 1 fault key=1 value=links_edge1_n1,n2_cut members=edge1,n1,n2\n"
	bounded     = unconfirmed + imposed
	spoiled     = "1 2 write key=api value=a version=5\n3 3 fault key=1 value=snapshots_edge1_unsigned members=edge1\n"
	imposed     = "3 3 imposed key=1\n"
)

func TestVerdicts(t *testing.T) {
	cfg := Config{Converges: 100 * time.Millisecond}
	for _, c := range []struct {
		guarantee int
		name      string
		history   string
		want      Result
		evidence  int
	}{
		{1, "read again", "1 2 write key=r value=a version=5\n" + crash + "20 21 read key=r value=a version=5", Held, 0},
		{1, "lost", "1 2 write key=r value=a version=5\n" + crash + "20 21 read key=r value= version=4", Violated, 2},
		{1, "lost, and others written since", "1 2 write key=r value=a version=5\n3 4 write key=r value=b version=6\n" + crash + "16 17 write key=s value=c version=9\n20 21 read key=r value=a version=9", Violated, 2},
		{1, "not there at all", "1 2 write key=r value=a version=5\n" + crash + "20 21 read key=r version=9", Violated, 2},
		{1, "replaced by one whose answer was lost", "1 2 write key=r value=a version=5\n" + crash + "16 17 write key=r value=b outcome=unknown\n20 21 read key=r value=b version=9", Held, 0},
		{1, "read after the fault", "1 2 write key=r value=a version=5\n" + crash + "18 18 healed key=1\n20 21 read key=r value=a version=5", Held, 0},
		{1, "nobody answers any more", "1 2 write key=r value=a version=5\n" + crash + "16 17 read key=r value=a version=5\n18 18 healed key=1\n20 21 read key=r outcome=unknown", NotExercised, 0},
		{1, "no fault", "1 2 write key=r value=a version=5\n20 21 read key=r value=a version=5", NotExercised, 0},
		{1, "unknown", "1 2 write key=r value=a version=0 outcome=unknown\n" + crash + "20 21 read key=r version=0", NotExercised, 0},

		{2, "in order", crash + "16 17 write key=r value=a version=5\n18 19 read key=r value=a version=5", Held, 0},
		{2, "a stale read among others", crash + "16 17 write key=r value=a version=5\n17 18 write key=s value=a version=6\n19 20 read key=r value=a version=5\n" +
			"21 22 write key=r value=b version=7\n23 24 read by=c key=r value=a version=5\n25 26 read key=r value=b version=7", Violated, 3},
		{2, "refused, for there are too many", crash + "16 17 write key=r value=a outcome=refused\n18 19 read key=r", Held, 0},

		{3, "forward", crash + "16 17 invoke at=edge1 version=5\n18 19 invoke at=edge1 version=6\n18 20 invoke at=edge1 version=5", Held, 0},
		{3, "back", crash + "16 17 invoke at=edge1 version=5\n18 19 invoke at=edge1 version=4", Violated, 2},
		{3, "back, and denies", crash + "16 17 invoke at=edge1 version=5\n18 19 invoke at=edge1 version=4 outcome=refused", Violated, 2},
		{3, "another edge", crash + "16 17 invoke at=edge1 version=5\n18 19 invoke at=edge2 version=4", Held, 0},

		{4, "one deployment", crash + "16 17 write key=api value=a version=5\n18 19 invoke key=api at=edge1 version=6 values=a,a", Held, 0},
		{4, "two deployments", crash + "16 17 write key=api value=a version=5\n18 19 invoke key=api at=edge1 version=6 values=a,b", Violated, 1},
		{4, "an old one", crash + "16 17 write key=api value=a version=5\n17 18 write key=api value=b version=6\n18 19 invoke key=api at=edge1 version=6 values=a,a", Violated, 2},
		{4, "an old one beside a lost answer", crash + "16 17 write key=api value=a version=5\n17 18 write key=api value=x outcome=unknown\n18 19 write key=api value=b version=7\n20 21 invoke key=api at=edge1 version=8 values=a,a", Violated, 2},
		{4, "one whose answer was lost", crash + "16 17 write key=api value=a version=5\n17 18 write key=api value=x outcome=unknown\n20 21 invoke key=api at=edge1 version=8 values=x,x", Held, 0},
		{4, "the policy of the version", crash + "16 17 write key=p value=allowed version=5\n17 18 write key=p value=denied version=7\n18 19 enter key=p at=edge1 version=6 value=allowed\n18 19 enter key=p at=edge1 version=7 value=denied", Held, 0},
		{4, "an older policy", crash + "16 17 write key=p value=allowed version=5\n17 18 write key=p value=denied version=7\n18 19 enter key=p at=edge1 version=7 value=allowed", Violated, 2},
		{4, "a policy whose answer was lost", crash + "16 17 write key=p value=allowed version=5\n17 18 write key=p value=denied outcome=unknown\n18 19 enter key=p at=edge1 version=7 value=denied", Held, 0},
		{4, "known later", crash + "16 20 write key=api value=a version=5\n18 19 invoke key=api at=edge1 version=5 values=a,a", Held, 0},

		{5, "after the wait", crash + "16 17 wait version=5\n18 19 invoke at=edge1 version=5", Held, 0},
		{5, "before its end", crash + "16 19 wait version=5\n17 18 invoke at=edge1 version=4", NotExercised, 0},
		{5, "denies beyond its staleness bound", bounded + "16 17 wait version=5\n4000 4001 invoke at=edge1 version=4 outcome=refused", NotExercised, 0},
		{5, "too old", crash + "16 17 wait version=5\n18 19 invoke at=edge1 version=4", Violated, 2},

		{6, "the last good one", "1 2 write key=api value=a version=5\n3 3 fault key=1 value=snapshots_edge1_corrupt members=edge1\n4 5 invoke key=api at=edge1 version=5 values=a", Held, 0},
		{6, "another content", "1 2 write key=api value=a version=5\n3 3 fault key=1 value=snapshots_edge1_corrupt members=edge1\n4 5 invoke key=api at=edge1 version=5 values=x", Violated, 2},
		{6, "denies", spoiled + "4 5 invoke key=api at=edge1 version=5 outcome=refused", Violated, 2},
		{6, "keeps its version", spoiled + imposed + "1100 1101 write key=r value=b version=6\n1200 1201 invoke key=api at=edge1 version=5 values=a\n2300 2301 read key=r", Held, 0},
		{6, "takes a newer version", spoiled + imposed + "1100 1101 write key=r value=b version=6\n1200 1201 invoke key=api at=edge1 version=6 values=a\n2300 2301 read key=r", Violated, 3},
		{6, "takes it before all nodes have the fault", spoiled + "1100 1101 write key=r value=b version=6\n1200 1201 invoke key=api at=edge1 version=6 values=a\n1300 1300 imposed key=1\n2300 2301 read key=r", Held, 0},
		{6, "takes it at the end", spoiled + imposed + "1100 1101 write key=r value=b version=6\n1200 1201 invoke key=api at=edge1 version=6 values=a\n1202 1202 healed key=1\n2300 2301 read key=r", Held, 0},
		{6, "takes it while the fault is being ended", spoiled + imposed + "1100 1101 write key=r value=b version=6\n1150 1150 lifted key=1\n1200 1201 invoke key=api at=edge1 version=6 values=a\n2300 2301 read key=r", Held, 0},
		{6, "takes it from a node that has just restarted", spoiled + imposed + "1100 1101 write key=r value=b version=6\n1150 1150 returning key=2 members=n1\n1160 1160 healed key=2\n1200 1201 invoke key=api at=edge1 version=6 values=a\n2300 2301 read key=r", Held, 0},
		{6, "other faults", crash + "16 17 invoke key=api at=edge1 version=5 values=a", NotExercised, 0},

		{7, "answers", crash + "16 16 leader\n17 18 invoke at=edge1 version=5\n18 19 resolve at=dns1 key=x", Held, 0},
		{7, "no answer", crash + "16 16 leader\n17 18 invoke at=edge1 outcome=failed", Violated, 2},
		{7, "no answer while samples fail", crash + "16 16 leader outcome=unknown\n18 18 leader\n17 19 invoke at=edge1 outcome=failed", Violated, 2},
		{7, "another answer", crash + "16 16 leader\n17 18 invoke at=edge1 outcome=refused", Violated, 2},
		{7, "an edge with a staleness bound", crash + "1 1 bound at=edge1 within=1000\n16 16 leader\n17 18 invoke at=edge1 outcome=refused", NotExercised, 0},
		{7, "a machine that is too busy to measure itself", crash + "1 1 machine key=load value=9\n16 16 leader\n9000 9001 invoke at=edge1 outcome=failed", NotExercised, 0},
		{7, "the edge itself is broken", crash + "16 16 fault key=2 value=process_edge1_pause members=edge1\n16 16 leader\n17 18 invoke at=edge1 outcome=failed", NotExercised, 0},

		{8, "denies", bounded + "4000 4001 invoke at=edge1 outcome=refused", Held, 0},
		{8, "decides", bounded + "4000 4001 invoke at=edge1 version=5", Violated, 2},
		{8, "serves while the fault is being ended", bounded + "3900 3900 lifted key=1\n4000 4001 invoke at=edge1 version=5\n4900 4900 healed key=1", NotExercised, 0},
		{8, "served before the end", bounded + "4000 4001 invoke at=edge1 version=5\n4100 4100 lifted key=1", Violated, 2},
		{8, "the fault was not renewed in time", bounded + "3500 3501 invoke at=edge1 outcome=refused\n4000 4001 invoke at=edge1 version=5\n4100 4100 lapsed key=1 members=edge1", NotExercised, 0},
		{8, "a node's copy was not renewed in time", bounded + "4000 4001 invoke at=edge1 version=5\n4100 4100 lapsed key=1 members=n1", Violated, 2},
		{8, "serves before the fault is confirmed", unconfirmed + "4000 4001 invoke at=edge1 version=5\n4500 4500 imposed key=1", NotExercised, 0},
		{8, "serves behind a firewall", strings.ReplaceAll(bounded, "_cut", "_firewall") + "4000 4001 invoke at=edge1 version=5", Violated, 2},
		{8, "the fault began late", unconfirmed + "3500 3500 imposed key=1\n4000 4001 invoke at=edge1 version=5", NotExercised, 0},
		{8, "restarts without its fault", bounded + "3900 3900 returning key=2 members=edge1\n4000 4001 invoke at=edge1 version=5\n4100 4100 healed key=2\n4200 4201 invoke at=edge1 version=5", NotExercised, 0},
		{8, "serves long after a restart", bounded + "3900 3900 returning key=2 members=edge1\n4100 4100 healed key=2\n7000 7001 invoke at=edge1 version=5", Violated, 2},
		{8, "a node restarts", bounded + "3900 3900 returning key=2 members=n1\n4000 4001 invoke at=edge1 version=5", Violated, 2},
		{8, "within the bound", bounded + "900 901 invoke at=edge1 version=5", NotExercised, 0},
		{8, "a node is left", "1 1 state at=n3 version=1\n" + bounded + "4000 4001 invoke at=edge1 version=5", NotExercised, 0},
		{8, "no bound", strings.ReplaceAll(bounded, "bound at=edge1", "bound at=edge2") + "4000 4001 invoke at=edge1 version=5", NotExercised, 0},

		{9, "known", crash + "16 16 name key=x value=added ttl=2\n17 18 resolve key=x value=10.0.0.1 ttl=2\n19 19 name key=x value=removed within=100\n20 21 resolve key=x value=10.0.0.1\n300 301 resolve key=x", Held, 0},
		{9, "invented", crash + "17 18 resolve key=x value=10.0.0.1", Violated, 1},
		{9, "not forgotten", "16 16 name key=x value=added\n19 19 name key=x value=removed within=100\n300 301 resolve key=x value=10.0.0.1", Violated, 2},
		{9, "not forgotten long after a fault", crash + "16 16 name key=x value=added\n19 19 name key=x value=removed within=100\n20 20 healed key=1\n300 301 resolve key=x value=10.0.0.1", Violated, 2},
		{9, "a fault delays the news", crash + "16 16 name key=x value=added\n19 19 name key=x value=removed within=100\n300 301 resolve key=x value=10.0.0.1", Held, 0},
		{9, "a clock was ahead", "1 1 fault key=1 value=clock_n1_jump_+5m members=n1\n2 2 healed key=1\n16 16 name key=x value=added\n19 19 name key=x value=removed within=100\n300 301 resolve key=x value=10.0.0.1", NotExercised, 0},
		{9, "the removal lags", "1 1 fault key=1 value=dns_ns1_lag_5m members=clients\n16 16 name key=x value=added\n19 19 name key=x value=removed within=100\n20 20 healed key=1\n300 301 resolve key=x value=10.0.0.1", NotExercised, 0},
		{9, "back again", "16 16 name key=x value=added\n19 19 name key=x value=removed within=100\n20 20 name key=x value=added\n300 301 resolve key=x value=10.0.0.1", NotExercised, 0},
		{9, "kept for too long", "16 16 name key=x value=added ttl=2\n17 18 resolve key=x value=10.0.0.1 ttl=3", Violated, 1},

		{10, "unharmed", "0 0 fault key=1 value=process_n1_kill members=n1\n1 2 write key=association/api value=x version=5\n3 4 invoke at=edge1 version=5", Held, 0},
		{10, "harmed, with a bound", "1 1 bound at=edge1 within=1000\n1 2 write key=association/api value=x version=5\n3 4 invoke at=edges outcome=refused", Violated, 2},
		{10, "a timeout is recorded after the overload", "1 1 machine key=load value=11\n2000 2500 write key=association/api value=x version=5\n8000 8000 machine key=load value=3.5\n2100 7100 invoke at=edge1 outcome=failed", NotExercised, 0},
		{10, "harmed after an overload", "1 1 machine key=load value=11\n8000 8000 machine key=load value=3.5\n8001 8002 write key=association/api value=x version=5\n8500 8500 machine key=load value=1\n8100 9000 invoke at=edge1 outcome=failed", Violated, 2},
		{10, "harmed", "1 2 write key=association/api value=x version=5\n3 4 invoke at=edge1 outcome=refused", Violated, 2},

		{11, "soon", crash + "20 20 healed key=1\n21 90 wait version=7", Held, 0},
		{11, "late", crash + "20 20 healed key=1\n21 190 wait version=7", Violated, 1},
		{11, "soon again, much later", crash + "20 20 healed key=1\n21 30 wait version=7\n500 510 wait version=8\n600 605 wait outcome=failed", Held, 0},
		{11, "never, by many attempts", crash + "20 20 healed key=1\n21 70 wait outcome=failed\n71 120 wait outcome=failed\n121 170 wait outcome=failed", Violated, 1},
		{11, "never", crash + "20 20 healed key=1\n21 900 wait version=7 outcome=failed", Violated, 1},
		{11, "soon, but nobody waits for DNS servers", crash + "20 20 healed key=1\n21 90 wait version=7 at=edges", NotExercised, 0},
		{11, "late at edges", crash + "20 20 healed key=1\n21 190 wait version=7 at=edges", Violated, 1},
		{11, "not yet healed", crash + "21 900 wait version=7 outcome=failed", NotExercised, 0},

		{12, "equal", "0 0 fault key=1 value=process_n1_kill members=n1\n1 1 state at=n1 value=x version=5\n1 1 state at=n2 value=x version=5", Held, 0},
		{12, "different", "1 1 state at=n1 value=x version=5\n1 1 state at=n2 value=y version=5", Violated, 2},
		{12, "never at one version", "1 1 state at=n1 value=x version=5\n1 1 state at=n2 value=y version=6", NotExercised, 0},

		{13, "refused", "1 1 fault key=1 value=process_edge1_kill members=edge1\n16 17 forge outcome=refused", Held, 0},
		{13, "a fault elsewhere", crash + "16 17 forge outcome=refused", NotExercised, 0},
		{13, "accepted", "1 2 forge", Violated, 1},

		{14, "one", "1 2 create key=t value=i\n" + crash + "16 17 create key=t value=i\n18 19 list key=t values=i", Held, 0},
		{14, "two", "1 2 create key=t value=i\n3 4 create key=t value=j", Violated, 2},
		{14, "two in the list", "1 2 create key=t value=i outcome=unknown\n5 6 list key=t values=i,j", Violated, 1},
	} {
		t.Run(fmt.Sprint(c.guarantee, " ", c.name), func(t *testing.T) {
			all := New(cfg)
			for text := range strings.Lines(c.history) {
				all.Add(line(t, text))
			}
			v := all.Verdicts()[c.guarantee-1]
			if v.Result != c.want || c.evidence > 0 && len(v.Evidence) != c.evidence {
				t.Errorf("verdict = %+v, want %v with %d lines of evidence (0 for any)", v, c.want, c.evidence)
			}
		})
	}
}

// A guarantee is exercised only by faults that could break it.
func TestExercises(t *testing.T) {
	for _, c := range []struct {
		fault, members string
		guarantees     []int
	}{
		{"process n1 kill", "n1", []int{1, 2, 3, 4, 5, 7, 9, 10, 11, 12, 14, 16}},
		{"process n1 restart", "n1", []int{1, 2, 3, 4, 5, 7, 9, 10, 11, 12, 14, 16}},
		{"links n1 n2,n3 cut", "n1,n2,n3", []int{1, 2, 3, 4, 5, 7, 9, 10, 11, 12, 14, 16}},
		{"links edge1 n1,n2 cut", "edge1,n1,n2", []int{3, 4, 5, 6, 8, 10, 11, 13, 15}},
		{"disk edge1 full", "edge1", []int{3, 4, 5, 6, 8, 10, 11, 13, 15}},
		{"links dns1 n1 loss 5%", "dns1,n1", []int{5, 9, 11}},
		{"zone us-west-2a down", "clients", nil},
		{"function orders status 503", "clients", nil},
		{"links clients n1 loss 5%", "clients,n1", []int{2, 14}},
		{"links clients dns1 loss 5%", "clients,dns1", []int{5, 9, 11}},
		{"links clients edge1 cut", "clients,edge1", nil},
		{"links edge1 127.0.0.1:9000 cut", "127.0.0.1:9000,edge1", nil},
		{"dns ns1 down", "clients", []int{5, 9, 11}},
		{"backend 127.0.0.1:9000 refuse", "clients", nil},
		{"endpoints all late 5s", "clients", nil},
	} {
		all := New(Config{})
		all.Add(history.Line{Kind: history.Fault, Key: "1", Value: c.fault, Members: strings.Split(c.members, ",")})
		if got := slices.Sorted(maps.Keys(all.faults.lastFaultStart)); !slices.Equal(got, c.guarantees) {
			t.Errorf("%s can break %v, want %v", c.fault, got, c.guarantees)
		}
	}
}

func TestBriefFaults(t *testing.T) {
	const reads = "3000 3001 write key=r value=a version=5\n3002 3003 read key=r value=a version=5"
	for faults, want := range map[string]Result{
		"1 1 fault key=1 value=links_n1_n2_cut members=n1,n2\n9 9 healed key=1\n":                                         NotExercised,
		"1 1 fault key=1 value=process_n1_pause members=n1\n9 9 healed key=1\n":                                           NotExercised,
		"1 1 fault key=1 value=links_n1_n2_cut members=n1,n2\n1001 1001 healed key=1\n":                                   Held,
		"1 1 fault key=1 value=links_n1_n2_cut members=n1,n2\n":                                                           Held,
		"1 1 fault key=1 value=process_n1_loop_1m members=n1\n2001 2001 healed key=1\n":                                   NotExercised,
		"1 1 fault key=1 value=process_n1_loop_1s members=n1\n2001 2001 healed key=1\n":                                   Held,
		"1 1 fault key=1 value=snapshots_n1_corrupt members=n1\n2001 2001 healed key=1\n":                                 NotExercised,
		"1 1 fault key=1 value=certificate_n1_expired members=n1\n2001 2001 hits key=1 value=0\n2001 2001 healed key=1\n": NotExercised,
		"1 1 fault key=1 value=links_n1_n2_cut members=n1,n2\n2001 2001 hits key=1 value=0\n2001 2001 healed key=1\n":     NotExercised,
		"1 1 fault key=1 value=process_n1_memory_1GB members=n1\n2001 2001 hits key=1 value=1\n2001 2001 healed key=1\n":  Held,
		"1 1 fault key=1 value=process_n1_kill members=n1\n9 9 healed key=1\n":                                            Held,
		"1 1 fault key=1 value=process_n1_restart members=n1\n9 9 healed key=1\n":                                         Held,
	} {
		all := New(Config{Brief: time.Second})
		for text := range strings.Lines(faults + reads) {
			all.Add(line(t, text))
		}
		if v := all.Verdicts()[1]; v.Result != want {
			t.Errorf("%s%+v, want %s", faults, v, want)
		}
	}
}

// Observations from the first moments of a fault count once the fault has lasted long enough.
func TestFirstMoments(t *testing.T) {
	all := New(Config{Brief: time.Second})
	for text := range strings.Lines(`1 2 write key=r value=a version=5
		3 3 fault key=1 value=disk_n1_slow_100ms members=n1
		4 5 read key=r value=a version=5
		6 7 write key=r value=b version=6
		2000 2000 healed key=1
		2001 2002 read key=r value=b version=6`) {
		all.Add(line(t, text))
	}
	if v := all.Verdicts()[0]; v.Result != Held {
		t.Errorf("verdict = %+v, want Held", v)
	}
}

// Anything that makes a run less conclusive causes a warning, based on the measured samples.
func TestWarnings(t *testing.T) {
	busy := "1 1 machine key=load value=9\n"
	for _, c := range []struct{ name, history, want string }{
		{"nothing", "1 1 machine key=load value=1\n1 1 machine key=busy value=80\n2 3 wait by=settle version=5\n2 3 wait by=waiter at=edges version=5", ""},
		{"measured once, and busy then", busy, "100 % of the samples (waiting for a processor"},
		{"rarely busy", busy + strings.Repeat("1 1 machine key=load value=1\n", 20), ""},
		{"a clock", "1 1 machine key=clock value=-3600000", "jumped by -1h0m0s"},
		{"others", "1 1 others key=apigateway:CreateRestApi\n1 1 others key=apigateway:DeleteRestApi", "2 of the writes"},
		{"a fault without an occasion", "1 1 fault key=1 value=certificate_n1_expired members=n1\n2001 2001 hits key=1 value=0", "hit nothing"},
		{"a zone without an edge", "1 1 unserved key=vpce-1 value=us-west-2c", "us-west-2c, which has no edge"},
		{"a flipped bit", "1 1 fault key=1 value=disk_n1_flip members=n1", "corrupts data permanently"},
		{"slow names", "2 3 wait by=settle at=edges version=5", "DNS servers"},
	} {
		all := New(Config{})
		for text := range strings.Lines(c.history) {
			all.Add(line(t, text))
		}
		if got := strings.Join(all.Warnings(), "\n"); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// While a write is in progress, other clients may read its value.
func TestUnderWay(t *testing.T) {
	all := New(Config{})
	all.Add(line(t, "1 2 read key=r value=a"))
	if v := all.Verdict(2); v.Result == Violated {
		t.Errorf("verdict = %+v, want no violation", v)
	}
	if v := all.Verdicts()[1]; v.Result != Violated {
		t.Errorf("a value that nobody wrote: %+v", v)
	}
}

// The verdicts on a history are the same after it was written and read.
func TestHistoryFile(t *testing.T) {
	name := t.TempDir() + "/history.jsonl"
	r, err := history.Create(name, nil)
	if err != nil {
		t.Fatal(err)
	}
	answered := r.BeginCall(history.Line{Kind: history.Write, Key: "r", Value: "a", Client: "w"})
	answered(func(l *history.Line) { l.Outcome, l.Version = history.OK, 5 })
	r.AddEvent(history.Line{Kind: history.Fault, Key: "1", Value: "process n1 kill", Members: []string{"n1"}})
	answered = r.BeginCall(history.Line{Kind: history.Read, Key: "r", Client: "w"})
	answered(func(l *history.Line) { l.Outcome, l.Version = history.OK, 4 })
	if r.Len() != 3 {
		t.Fatal(r.Err())
	}
	defer r.Close() // never reached by a run that is killed
	var text bytes.Buffer
	for l, err := range history.ReadFile(name) {
		if err != nil {
			t.Fatal(err)
		}
		b, _ := json.Marshal(l)
		text.Write(append(b, '\n'))
	}
	text.WriteString(`{"kind":"wri`) // cut off
	all := New(Config{})
	for l, err := range history.ReadLines(&text) {
		if err != nil {
			t.Error(err)
		}
		all.Add(l)
	}
	if v := all.Verdicts()[0]; v.Result != Violated || len(v.Evidence) != 2 || !strings.Contains(v.Evidence[0].String(), "w write r = a, version 5") {
		t.Errorf("verdict = %+v, want Violated with 2 lines of evidence, starting with the write of version 5", v)
	}
}
