package calibrate

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/posternhq/postern/internal/fault"
)

var (
	measureReal = flag.Bool("real", false, "compare the lab with the independent client, on real processes")
	only        = flag.String("only", "", "run only the cases whose faults match this regular expression")
)

// These are the shares by which a figure may differ from the client's figure.
const (
	realTarget      = 0.2
	simulatedTarget = 0.5
)

// runIfSelected runs a subtest, unless -only excludes it.
func runIfSelected(t *testing.T, name string, run func(*testing.T)) {
	selected, err := regexp.MatchString(*only, name)
	must(t, err)
	if selected {
		t.Run(name, run)
	}
}

// In virtual time, a figure must be the injected quantity, apart from the sampling and the model's own small latencies.
func TestSimulatedFigures(t *testing.T) {
	l := newLab(t)
	for _, c := range calibrations {
		if c.known == nil || !c.parsed(t).Has(fault.Simulated) {
			continue
		}
		runIfSelected(t, c.String(), func(t *testing.T) {
			want := c.known
			seeds := 1
			if want.kind == recovery {
				seeds = 3
			}
			margin := 0.03 * want.high
			if want.kind != median {
				margin += want.resolution()
			}
			got := l.simulate(t, c, seeds)(want.figure)
			if isInRange := got >= want.low-margin && got <= want.high+margin; !isInRange {
				t.Errorf("%v is %s, want %g to %g", want.figure, want.format(got), want.low, want.high)
			}
		})
	}
}

// table collects the compared figures.
type table struct {
	*tabwriter.Writer
	rows, differing int
}

func newTable(heading string) *table {
	w := &table{Writer: tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)}
	fmt.Fprintln(w, heading+"\tRESULT")
	return w
}

// addRow fails the test if the figures differ, unless there is a reason, or knownDifferences has one.
func (w *table) addRow(t *testing.T, agrees bool, reason, name, figure string, values ...string) {
	w.rows++
	result := "ok"
	if !agrees {
		w.differing++
		result = cmp.Or(knownDifferences[row{name, figure}], reason, "MISSED")
	}
	if result == "MISSED" {
		t.Errorf("%s differs: %s", figure, strings.Join(values, " | "))
	}
	fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", name, figure, strings.Join(values, "\t"), result)
}

func (w *table) print(t *testing.T) {
	must(t, w.Flush())
	fmt.Printf("%d of %d rows differ.\n", w.differing, w.rows)
}

func TestCalibrate(t *testing.T) {
	if !runsIsolated(t) {
		return
	}
	l := newLab(t)
	l.curlTime = curlsOwnTime(t)
	results := newTable("FAULT\tFIGURE\tCLIENT\tLAB\tSIMULATION")
	runIfSelected(t, "no fault", func(t *testing.T) { l.compareWithoutFault(t, results) })
	for _, c := range calibrations {
		runIfSelected(t, c.String(), func(t *testing.T) { l.compare(t, c, results) })
	}
	results.print(t)
	fmt.Printf("The lab must be within %g%% or one sample of the client, and the simulation within %g%%.\n",
		100*realTarget, 100*simulatedTarget)
	fmt.Printf("curl needs %.1f ms without Postern, so its medians may be %.0f ms higher.\n", l.curlTime, l.curlAllowance())
}

// witness sends the requests that the figures need while work runs, and returns the samples of each group.
func witness(client *Client, figures []figure, work func()) map[string]Samples {
	stops := map[string]func() Samples{}
	for _, f := range figures {
		if stops[f.group] == nil {
			stops[f.group] = Repeat(f.request(client))
			defer stops[f.group]()
			// The requests of different groups must not wait for each other's CPU time.
			time.Sleep(Interval / 3)
		}
	}
	work()
	samples := map[string]Samples{}
	for _, f := range figures {
		samples[f.group] = stops[f.group]()
		switch {
		case f.kind == staleness:
			samples[f.group] = client.publications
		case f.group == apiCalls || f.group == ownCalls:
			samples[f.group] = client.curl.samples
		}
	}
	return samples
}

// compareWithoutFault checks that the default load does not disturb its own figures. The client runs first, and alone.
func (l lab) compareWithoutFault(t *testing.T, results *table) {
	dir := t.TempDir()
	client, _ := l.startCluster(t, dir)
	// The lab reports its figures by fault, so it gets a fault that changes nothing for its clients.
	c := calibration{fault: "endpoints all late 1s"}
	began := time.Now().Add(timeBefore)
	samples := witness(client, c.figures(t), func() { time.Sleep(timeBefore + faultTime) })
	measured := l.run(t, c.experiment(), "--dir", dir, "--rate", "20")
	for _, f := range c.figures(t) {
		truth := f.valueOf(samples[f.group], began)
		value := measured.valueOf(f)
		results.addRow(t, value <= 2*truth, "", "no fault", f.String(), f.format(truth), f.format(value), "")
	}
}

func (l lab) compare(t *testing.T, c calibration, results *table) {
	var simulated func(figure) float64
	if c.parsed(t).Has(fault.Simulated) {
		simulated = l.simulate(t, c, 3)
	}
	dir := t.TempDir()
	client, backend := l.startCluster(t, dir)
	experiment := strings.NewReplacer(someBackend, backend, someEndpoint, client.endpoint).Replace(c.experiment())
	var measured output
	samples := witness(client, c.figures(t), func() { measured = l.run(t, experiment, "--dir", dir) })
	for _, f := range c.figures(t) {
		value := measured.valueOf(f)
		values := []float64{value}
		inSimulation := "refused"
		if simulated != nil {
			inSimulation = f.format(simulated(f))
			values = append(values, simulated(f))
		}
		agreesWith := func(requests Samples) bool {
			truth := f.valueOf(requests, measured.began)
			return l.agrees(f, value, truth, realTarget) && (simulated == nil || l.agrees(f, simulated(f), truth, simulatedTarget))
		}
		requests := samples[f.group]
		reason := ""
		switch {
		case f.isUnstableMedian(requests.SentBetween(measured.began, measured.began.Add(faultTime)), values...):
			reason = unstableMedian
		case f.kind == recovery && agreesWith(withoutStrayDelays(requests, measured.began)):
			reason = strayDelay
		}
		truth := f.valueOf(requests, measured.began)
		results.addRow(t, agreesWith(requests), reason, c.String(), f.String(), f.format(truth), f.format(value), inSimulation)
	}
}

// curlAllowance returns the part of curl's latency that may be curl's own work. The work takes up to twice as long beside
// a cluster, whose processes share the cores with curl.
func (l lab) curlAllowance() float64 { return 2 * l.curlTime }

// agrees is like figure.agrees, but does not expect the lab to report curl's own work.
func (l lab) agrees(f figure, value, truth, share float64) bool {
	if isOfCurl := f.group == apiCalls || f.group == ownCalls; isOfCurl && f.kind == median && truth > value {
		truth = max(value, truth-l.curlAllowance())
	}
	return f.agrees(value, truth, share)
}
