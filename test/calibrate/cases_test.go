package calibrate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/fault"
)

type calibration struct {
	// background, if set, is a fault that lasts for the whole run.
	background, fault string
	// known, if set, is a figure that follows from the fault and the cluster's design.
	known *knownAnswer
}

type knownAnswer struct {
	figure
	low, high float64
}

func known(group string, kind figureKind, low, high float64) *knownAnswer {
	return &knownAnswer{figure{group, kind}, low, high}
}

const (
	slowNetwork = "links nodes nodes delay 50ms"
	// These stand for the address of the API's backend, and for the id of its endpoint.
	someBackend  = "127.0.0.1:1"
	someEndpoint = "vpce-00000000000000001"
)

var calibrations = []calibration{
	{fault: "links clients edges cut", known: known(apiCalls, errorRate, 100, 100)},
	{fault: "links leader followers blackhole"},
	{fault: "link edges nodes firewall"},
	// TLS 1.2 takes two round trips, and the request a third.
	{fault: "links clients edges delay 50ms", known: known(apiCalls, median, 300, 300)},
	{fault: "links clients dns delay 100ms", known: known(queries, median, 200, 200)},
	// A write waits for the entry in flight and for its own entry, and a follower must first forward it.
	// With half of this delay, the slowdown would be just at the 100 ms from which it counts toward the recovery.
	{fault: "links nodes nodes delay 100ms", known: known(writes, median, 200, 600)},
	{fault: "links clients edges loss 15%"},
	{fault: "links clients dns loss 30%"},
	{fault: "links clients dns duplicate 50%"},
	{fault: "links clients dns reorder 20%"},
	{fault: "links clients edges corrupt 100%"},
	{fault: "links clients edges reset"},
	{fault: "links clients edges rate 5KB"},

	{fault: "disk leader slow 200ms", known: known(writes, median, 200, 400)},
	// The followers store an entry only after the leader.
	{fault: "disk nodes slow 200ms", known: known(writes, median, 400, 800)},
	// The leader yields after 1.8 s, but gets requests until the health checks of the cluster's address have noticed that.
	{fault: "disk leader hang", known: known(writes, recovery, 1800, 4000)},
	{fault: "disk nodes full"},
	{fault: "disk follower read-error"},
	{fault: "disk follower torn"},
	{fault: "disk follower lost"},
	{fault: "disk edge1 flip"},

	{fault: "process edge1 kill", known: known(apiCalls, errorRate, 0, 0)},
	{fault: "process dns1 kill", known: known(queries, errorRate, 100, 100)},
	{fault: "process leader pause", known: known(writes, recovery, 1000, 3000)},
	{fault: "process edges pause", known: known(apiCalls, slowest, 4000, 4000)},
	{fault: "process follower loop 1s"},
	{fault: "process follower memory 10MB"},

	{fault: "clock leader jump +10m"},
	{fault: "clock edges rate 2"},
	{fault: "snapshots edges corrupt"},
	{fault: "snapshots edges unsigned"},
	{fault: "snapshots edges uncompilable"},
	{fault: "snapshots edges old"},
	{fault: "snapshots edges late 2s 1s"},
	{fault: "certificate edge1 expired"},
	{fault: "certificate follower wrong-name"},

	{fault: "backend " + someBackend + " slow 200ms"},
	{fault: "backend " + someBackend + " refuse"},
	{fault: "backend " + someBackend + " cut 5B"},

	{fault: "dns all down"},
	{fault: "dns all servfail", known: known(nameServer, errorRate, 100, 100)},
	{fault: "dns all slow 300ms"},
	{fault: "dns ns1 lag 2s", known: known(nameServer, staleness, 2000, 2000)},
	{fault: "dns ns1 lost"},
	{fault: "dns ns1 reorder"},

	{fault: "zone us-west-2b down"},
	{fault: "zone us-west-2b slow 500ms", known: known(apiCalls, slowest, 500, 500)},
	{fault: "region us-west-2 down"},
	{fault: "endpoint " + someEndpoint + " down"},
	{fault: "endpoint " + someEndpoint + " slow 300ms"},
	{fault: "endpoint " + someEndpoint + " status 503"},

	{fault: "calls apigateway throttle", known: known(writes, errorRate, 100, 100)},
	{fault: "calls apigateway status 503", known: known(writes, errorRate, 100, 100)},
	{fault: "calls all slow 300ms"},
	// The client's writes stay within the rates of these seconds. TestCalibratePrograms exceeds them.
	{fault: "calls apigateway quotas", known: known(writes, errorRate, 0, 0)},

	{background: slowNetwork, fault: "process leader kill", known: known(writes, recovery, 650, 850)},
	{background: "links clients dns delay 50ms", fault: "links clients edges delay 50ms"},
	{background: "process n3 kill", fault: "disk n2 slow 200ms"},
}

// uncalibrated says why a kind of fault has no case.
var uncalibrated = map[fault.Kind]string{
	fault.Endpoints:  "it affects only new endpoints, and the load creates its endpoint before the first step",
	fault.Target:     "the load calls no load balancer; the edges count the user's requests, as in the cases of backends",
	fault.Function:   "the load calls no function; the edges count the user's requests, as in the cases of backends",
	fault.Peering:    "the load stays in one VPC, and the lab gives no figures for requests that reach no edge",
	fault.Attachment: "the load stays in one VPC, and the lab gives no figures for requests that reach no edge",
}

func TestEveryFaultHasACase(t *testing.T) {
	for _, form := range fault.Forms() {
		hasCase := slices.ContainsFunc(calibrations, func(c calibration) bool {
			f := c.parsed(t)
			return f.Kind == form.Kind && f.Effect == form.Effect
		})
		if hasReason := uncalibrated[form.Kind] != ""; hasCase == hasReason {
			t.Errorf("the fault %s %s needs either a case in calibrations or a reason in uncalibrated", form.Kind, form.Effect)
		}
	}
}

func (c calibration) parsed(t *testing.T) fault.Fault {
	f, err := fault.Parse(c.fault)
	must(t, err)
	return f
}

func (c calibration) String() string { return strings.TrimPrefix(c.background+", "+c.fault, ", ") }

// figures lists what the case compares.
func (c calibration) figures(t *testing.T) (all []figure) {
	groups := []string{apiCalls, writes, queries}
	if c.parsed(t).Kind == fault.Backend {
		// The load's API has no backend, so the lab measures curl's requests at the edges.
		groups[0] = ownCalls
	}
	for _, group := range groups {
		all = append(all, figure{group, errorRate}, figure{group, median}, figure{group, recovery})
	}
	if c.known != nil && !slices.Contains(all, c.known.figure) {
		all = append(all, c.known.figure)
	}
	return all
}

func (c calibration) experiment() string {
	text := "title: calibration\nmethod:\n"
	if c.background != "" {
		text += fmt.Sprintf("- {type: action, name: background, provider: {type: postern, fault: %q}}\n", c.background)
	}
	text += fmt.Sprintf("- {type: action, name: fault, pauses: {before: %g, after: %g}, provider: {type: postern, fault: %q, for: %v}}\n",
		timeBefore.Seconds(), (faultTime + timeAfter).Seconds(), c.fault, faultTime)
	probe := figure{apiCalls, errorRate}
	if c.known != nil && c.known.group == nameServer {
		// The fault's table lacks the figures of a single name server.
		probe = c.known.figure
	}
	return text + fmt.Sprintf("- {type: probe, name: figure, tolerance: [0, 60000], provider: {type: postern, %v, period: during}}\n",
		probe)
}
