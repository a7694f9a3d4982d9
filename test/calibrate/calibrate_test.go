package calibrate

import (
	"flag"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"testing"
	"text/tabwriter"
)

var (
	measureReal = flag.Bool("real", false, "compare the lab with the independent client, on real processes")
	only        = flag.String("only", "", "run only the cases whose names match this regular expression")
)

// These are the shares by which a figure may differ from the client's figure.
const (
	realTarget      = 0.2
	simulatedTarget = 0.5
)

func forEachCase(t *testing.T, run func(*testing.T, calibration)) {
	selected, err := regexp.Compile(*only)
	must(t, err)
	for _, c := range calibrations {
		if selected.MatchString(c.name) {
			t.Run(c.name, func(t *testing.T) { run(t, c) })
		}
	}
}

// In virtual time, a figure must be the injected quantity, apart from the sampling and the model's own small latencies.
func TestSimulatedFigures(t *testing.T) {
	l := newLab(t)
	forEachCase(t, func(t *testing.T, c calibration) {
		if !c.canBeSimulated() {
			t.Skip("a simulation has no backends")
		}
		got := l.simulate(t, c)
		margin := c.oneSample() + 0.03*c.high
		if got < c.low-margin || got > c.high+margin {
			t.Errorf("%s under %q is %s, want %s", c.probe(), c.fault, c.format(got), c.injected())
		}
	})
}

func TestCalibrate(t *testing.T) {
	if !*measureReal {
		t.Skip("it is a benchmark: run make calibrate")
	}
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer backend.Close()
	l := newLab(t)
	l.backend = backend.Listener.Addr().String()
	dir := t.TempDir()
	client, err := NewClient(l.startCluster(t, dir), backend.URL)
	must(t, err)
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CASE\tFAULT\tFIGURE\tINJECTED\tCLIENT\tLAB\tSIMULATION")
	forEachCase(t, func(t *testing.T, c calibration) {
		l.command(t, "wait", "--latest", "--api", "http://"+client.addresses.API)
		must(t, c.request(client))
		stop := Repeat(func() error { return c.request(client) })
		defer stop()
		measured, began := l.run(t, c, "--dir", dir)
		samples := stop()
		if c.figure == staleness {
			samples = client.publications
		}
		truth := c.clientFigure(samples, began)
		judge := func(value, target float64) string {
			if math.Abs(value-truth) <= max(target*truth, c.oneSample()) {
				return c.format(value) + " ok"
			}
			t.Fail()
			return c.format(value) + " MISSED"
		}
		simulated := "cannot be simulated"
		if c.canBeSimulated() {
			simulated = judge(l.simulate(t, c), simulatedTarget)
		}
		onProcesses := judge(measured, realTarget)
		t.Logf("client %s, lab %s, simulation %s", c.format(truth), onProcesses, simulated)
		fault := c.fault
		if c.background != "" {
			fault += ", " + c.background
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n",
			c.name, fault, c.probe(), c.injected(), c.format(truth), onProcesses, simulated)
	})
	must(t, table.Flush())
	fmt.Printf("The lab must be within %g%% or one sample of the client, and the simulation within %g%%.\n",
		100*realTarget, 100*simulatedTarget)
}
