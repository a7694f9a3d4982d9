package agreement

import (
	"fmt"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// fault is a condition of the whole cluster.
type fault struct {
	name   string
	impose func(c *cluster) (repair func())
	// unreachable lists the edges that the barrier cannot wait for. Only these edges may go unasked in an explanation.
	unreachable []string
	// rounds is the number of random rounds for which the fault lasts.
	rounds int
	// isOutage is set if the fault takes down a part of every world.
	isOutage bool
	// requests, if set, replaces the usual scenario of the fault.
	requests []request
}

var healthy = &fault{name: "none", impose: func(*cluster) func() { return func() {} }, rounds: 6}

var faults = []*fault{
	{name: "strict mode is off", impose: relax, rounds: 4},
	{name: "an edge is cut off", impose: partition("edge2"), unreachable: []string{"edge2"}, rounds: 1},
	{name: "an edge is dead", impose: kill("edge1"), unreachable: []string{"edge1"}, rounds: 1},
	{name: "all edges are dead", impose: kill(edges...), unreachable: edges, rounds: 1},
	{name: "a name server is down", impose: record(&adminv1.SetDnsFaultRequest{Kind: "dns-down", Place: "ns2"}), rounds: 2},
	{name: "a name server lags", impose: record(&adminv1.SetDnsFaultRequest{Kind: "dns-lag", Place: "ns3", LagMs: 500}), rounds: 2},
	{name: "all name servers fail", impose: failNameServers, rounds: 1},
	{name: "new interfaces are late", impose: record(&adminv1.SetDnsFaultRequest{Kind: "eni-late", LagMs: 500}), rounds: 2},
	{name: zoneIsDown, impose: record(&adminv1.SetDnsFaultRequest{Outage: "zone " + region + "b down"}), rounds: 2, isOutage: true},
	{name: regionIsDown, impose: record(&adminv1.SetDnsFaultRequest{Outage: "region " + region + " down"}), rounds: 1, isOutage: true},
	{name: "all APIs fail", impose: inject("api all status 503"), requests: toEdges},
	{name: "clients cannot reach the DNS server", impose: inject("links clients dns cut"), requests: append(toEdges, plainRequest().to("server"))},
	{name: "clients cannot reach one edge", impose: inject("links clients edge1 cut"), requests: toEdges},
	{name: "clients cannot reach the edges", impose: inject("links clients edges cut"), requests: append(toEdges, plainRequest().to("ALB"))},
}

const (
	zoneIsDown   = "a zone is down"
	regionIsDown = "the region is down"
)

// toEdges holds a request to an endpoint and a request to the public listener.
var toEdges = []request{plainRequest(), plainRequest().from("internet").to("public name")}

// inject imposes a fault that the cluster's supervisor sends to its processes.
func inject(text string) func(*cluster) func() {
	return func(c *cluster) func() {
		c.run("fault", "add", text, "--for", "10m")
		return func() { c.run("fault", "clear") }
	}
}

func relax(c *cluster) func() {
	setStrict := func(on bool) {
		must(c.admin.UpdateSettings(c.ctx, &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Strict: &on}}))
	}
	setStrict(false)
	return func() { setStrict(true) }
}

func partition(edge string) func(*cluster) func() {
	return func(c *cluster) func() {
		c.wait(nil)
		c.operate("partition", edge)
		return func() { c.operate("heal") }
	}
}

func kill(edges ...string) func(*cluster) func() {
	return func(c *cluster) func() {
		c.operate(append([]string{"kill"}, edges...)...)
		return func() { c.operate(append([]string{"restart"}, edges...)...) }
	}
}

// record imposes a fault that the cluster stores in its state.
func record(f *adminv1.SetDnsFaultRequest) func(*cluster) func() {
	return func(c *cluster) func() {
		set := must(c.admin.SetDnsFault(c.ctx, f))
		return func() {
			must(c.admin.ClearDnsFaults(c.ctx, &adminv1.ClearDnsFaultsRequest{Ids: []string{set.GetFault().GetId()}}))
		}
	}
}

// injectOutage returns a change that injects an outage of the resource with a logical ID.
func injectOutage(format, logicalID string) func(*world) func() {
	return func(w *world) func() {
		return record(&adminv1.SetDnsFaultRequest{Outage: fmt.Sprintf(format, w.ids[logicalID])})(w.cluster)
	}
}

// degradeBackend returns a change that injects an outage of the function Backend.
func degradeBackend(effect string) func(*world) func() {
	return func(w *world) func() {
		return injectOutage("function arn:aws:lambda:"+region+":"+w.account+":function:%s "+effect, "Backend")(w)
	}
}

// failNameServers makes all name servers answer SERVFAIL. The barrier does not include a resolver's memory of the failure,
// so the repair waits until that has expired. A resolver's backoff starts at one second and doubles, so it is never
// more than one second longer than the fault has lasted.
func failNameServers(c *cluster) func() {
	began := time.Now()
	repair := record(&adminv1.SetDnsFaultRequest{Kind: "dns-servfail"})(c)
	return func() {
		repair()
		c.wait(nil)
		time.Sleep(time.Since(began) + time.Second)
	}
}
