package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/posternhq/postern/internal/watchdog"
)

// edgeCalls counts an edge's requests, either in total or per second.
type edgeCalls struct {
	Edge    string  `json:"edge"`
	Calls   float64 `json:"calls_per_second"`
	Refused float64 `json:"refused_per_second"`
}

var metricsClient = &http.Client{Transport: &watchdog.Transport{
	Base: http.DefaultTransport,
	Describe: func(address string) *watchdog.Server {
		return &watchdog.Server{Name: "the metrics server at " + address, Fix: "check its process, or correct --metrics"}
	},
}}

// fetchCalls reads the request counts of all edges from the metrics at url.
func fetchCalls(ctx context.Context, url string) ([]edgeCalls, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := metricsClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", url, resp.Status)
	}
	return readCalls(resp.Body)
}

func readCalls(metrics io.Reader) (all []edgeCalls, err error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(metrics)
	if err != nil {
		return nil, fmt.Errorf("read metrics: %w", err)
	}
	for _, m := range families["postern_edge_decisions_total"].GetMetric() {
		labels := map[string]string{}
		for _, l := range m.GetLabel() {
			labels[l.GetName()] = l.GetValue()
		}
		// The metrics of a standalone edge have no edge label.
		edge := cmp.Or(labels["edge"], "edge")
		i := slices.IndexFunc(all, func(c edgeCalls) bool { return c.Edge == edge })
		if i < 0 {
			i, all = len(all), append(all, edgeCalls{Edge: edge})
		}
		all[i].Calls += m.GetCounter().GetValue()
		if labels["result"] != "allow" {
			all[i].Refused += m.GetCounter().GetValue()
		}
	}
	return all, nil
}

// perSecond returns the request rates between two snapshots, with the busiest edge first. It omits edges
// that started in between.
func perSecond(before, now []edgeCalls, seconds float64) []edgeCalls {
	out := []edgeCalls{}
	for _, n := range now {
		for _, b := range before {
			if b.Edge == n.Edge && n.Calls >= b.Calls {
				out = append(out, edgeCalls{n.Edge, (n.Calls - b.Calls) / seconds, (n.Refused - b.Refused) / seconds})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b edgeCalls) int { return cmp.Compare(b.Calls, a.Calls) })
	return out
}
