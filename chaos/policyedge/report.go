package policyedge

import (
	"context"
	"slices"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/estimate"
)

// Report is the result of a measurement.
type Report struct {
	// EndpointType is PRIVATE or REGIONAL.
	EndpointType string `json:"endpoint_type"`
	InFlight     int    `json:"in_flight"`
	Rounds       int    `json:"rounds"`
	// Requests counts the given requests, and Sent counts those that were in the sample and could be sent.
	Requests int        `json:"requests"`
	Sent     int        `json:"sent"`
	Groups   []Group    `json:"groups"`
	LeftOut  []Omission `json:"left_out,omitempty"`
}

// Omission lists the positions of the requests that could not be sent for one reason.
type Omission struct {
	Requests []int  `json:"requests"`
	Reason   string `json:"reason"`
}

// Group compares policies on requests that they all allow or all deny.
type Group struct {
	Allowed  bool `json:"allowed"`
	Signed   bool `json:"signed"`
	Requests int  `json:"requests"`
	// Results begins with the reference, which allows or denies everything.
	Results []Result `json:"results"`
}

// Result describes one policy with one group of requests.
type Result struct {
	Policy    string            `json:"policy"`
	Responses int               `json:"responses"`
	PerSecond estimate.Interval `json:"requests_per_second"`
	P50       float64           `json:"p50_ms"`
	P99       float64           `json:"p99_ms"`
	// RequestNS is the CPU time of one request in the edge and the client together.
	RequestNS float64 `json:"request_cpu_ns"`
	// DecisionNS is the CPU time of one decision in the engine alone, and Share is its percentage of RequestNS. The
	// difference from the reference cannot serve as the share, because it is usually far smaller than the noise.
	DecisionNS float64  `json:"decision_cpu_ns,omitempty"`
	Share      float64  `json:"share_percent,omitempty"`
	Changes    []Change `json:"changes,omitempty"`
}

// Change compares a policy's requests per second with those of an earlier policy in its group.
type Change struct {
	Against string            `json:"against"`
	Percent estimate.Interval `json:"percent"`
	Noise   bool              `json:"within_noise"`
}

// report summarizes the runs. The cluster must have stopped, because report also times the engine.
func (l *lab) report(ctx context.Context, groups []*group, config Config) (*Report, error) {
	r := &Report{EndpointType: l.endpointType, InFlight: inFlight, Rounds: config.Rounds, Requests: len(config.Requests)}
	for _, c := range l.calls {
		if c.obstacle == nil {
			r.Sent++
			continue
		}
		reason := c.obstacle.Error()
		i := slices.IndexFunc(r.LeftOut, func(o Omission) bool { return o.Reason == reason })
		if i < 0 {
			i = len(r.LeftOut)
			r.LeftOut = append(r.LeftOut, Omission{Reason: reason})
		}
		r.LeftOut[i].Requests = append(r.LeftOut[i].Requests, c.position)
	}
	for _, g := range groups {
		results := g.results()
		for i := 1; i < len(results); i++ {
			ns, err := g.subjects[i].timeDecision(ctx, g.calls, config.Duration/10)
			if err != nil {
				return nil, err
			}
			results[i].DecisionNS = ns
			if results[i].RequestNS > 0 {
				results[i].Share = 100 * ns / results[i].RequestNS
			}
		}
		r.Groups = append(r.Groups, Group{Allowed: g.allowed, Signed: g.signed, Requests: len(g.calls), Results: results})
	}
	return r, nil
}

// results summarizes each series, and compares it with the reference and with the first policy.
func (g *group) results() (results []Result) {
	for i, s := range g.series {
		result := Result{
			Policy:    g.subjects[i].name,
			Responses: s.latency.Count(),
			PerSecond: estimate.Median(s.perSecond),
			P50:       calls.Milliseconds(s.latency.Quantile(0.5)),
			P99:       calls.Milliseconds(s.latency.Quantile(0.99)),
			RequestNS: estimate.Median(s.cpuNS).Center,
		}
		for earlier := range min(i, 2) {
			percent := estimate.Change(g.series[earlier].perSecond, s.perSecond)
			change := Change{Against: g.subjects[earlier].name, Percent: percent, Noise: percent.ContainsZero()}
			result.Changes = append(result.Changes, change)
		}
		results = append(results, result)
	}
	return results
}
