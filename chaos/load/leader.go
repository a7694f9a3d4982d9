package load

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/history"
)

// termInterval is how often the observer reads the term of an unchanged leader, which may have been elected again.
const termInterval = time.Second

// recordLeader records the leader and its term, if either has changed. leader is empty if there is none.
func (o *observer) recordLeader(ctx context.Context, leader string) {
	now := o.Record.Now()
	line := history.Line{Kind: history.Leader, Target: leader, Call: now, Return: now}
	changed := o.leader.Kind == "" || o.leader.Outcome == history.Unknown || leader != o.leader.Target
	if !changed {
		line.Term = o.leader.Term
	}
	if line.Term == 0 || time.Since(o.termReadAt) > termInterval {
		if term := o.readTerm(ctx, leader); term > 0 {
			line.Term = term
			o.termReadAt = time.Now()
		}
	}
	if changed || line.Term != o.leader.Term {
		o.leader = line
		o.Record.Add(line)
	}
}

// silentNodesThatMayLead returns the nodes whose status is unknown, given the errors of the status requests that failed.
// A node that refuses connections is known to be down. The result is empty if the silent nodes are only a minority.
func silentNodesThatMayLead(failures map[string]error, nodeCount int) []string {
	var silent []string
	for node, err := range failures {
		if status.Code(err) != codes.Unavailable {
			silent = append(silent, node)
		}
	}
	if 2*len(silent) < nodeCount {
		return nil
	}
	slices.Sort(silent)
	return silent
}

// recordFailedSample records that the leader is unknown because the given nodes did not respond.
func (o *observer) recordFailedSample(silent []string) {
	if slices.Equal(o.leader.Members, silent) {
		return
	}
	o.leader = history.Line{Kind: history.Leader, Outcome: history.Unknown, Members: silent}
	o.Record.AddEvent(o.leader)
}

// readTerm returns the Raft term of a node from its metrics. It returns 0 unless the node responds that it leads.
func (o *observer) readTerm(ctx context.Context, leader string) uint64 {
	// A leader that hangs must not keep the observer from noticing its successor.
	ctx, cancel := context.WithTimeout(ctx, observeInterval)
	defer cancel()
	for _, m := range nodesOf(o.Members()) {
		if m.Name != leader {
			continue
		}
		metrics := o.readGauges(ctx, m)
		if metrics["postern_cluster_leader_state"] == 1 {
			return uint64(metrics["postern_cluster_term_number"])
		}
	}
	return 0
}

// readGauges returns the values of a process's gauges by their names, without labels. It returns nil after an error.
func (o *observer) readGauges(ctx context.Context, m Member) map[string]float64 {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.Admin+"/metrics", nil)
	if err != nil {
		return nil
	}
	resp, err := o.RoundTrip(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(resp.Body)
	if err != nil {
		return nil
	}
	values := map[string]float64{}
	for name, family := range families {
		for _, metric := range family.GetMetric() {
			values[name] = metric.GetGauge().GetValue()
		}
	}
	return values
}
