package profilefile

import (
	"time"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Format returns a value whose YAML encoding Parse reads as the given valid profile. The encoding names no files.
func Format(name string, c *statev1.DnsProfile) any {
	return struct {
		Name        string         `yaml:"name"`
		Enqueue     map[string]any `yaml:"enqueue,omitempty,flow"`
		Sync        map[string]any `yaml:"sync,omitempty,flow"`
		Pending     map[string]any `yaml:"pending,omitempty,flow"`
		Principal   map[string]any `yaml:"principal,omitempty,flow"`
		Detection   map[string]any `yaml:"detection,omitempty,flow"`
		Lost        float64        `yaml:"lost,omitempty"`
		PositiveTTL time.Duration  `yaml:"positive-ttl,omitempty"`
		NegativeTTL time.Duration  `yaml:"negative-ttl,omitempty"`
		Reorder     bool           `yaml:"reorder,omitempty"`
		Lag         time.Duration  `yaml:"lag,omitempty"`
		Resolver    string         `yaml:"resolver,omitempty"`
	}{
		Name:        name,
		Enqueue:     formatDistribution(c.GetEnqueue()),
		Sync:        formatDistribution(c.GetSync()),
		Pending:     formatDistribution(c.GetEndpoint()),
		Principal:   formatDistribution(c.GetPrincipal()),
		Detection:   formatDistribution(c.GetDetection()),
		Lost:        c.GetLost(),
		PositiveTTL: time.Duration(c.GetPositiveTtl()) * time.Second,
		NegativeTTL: time.Duration(c.GetNegativeTtl()) * time.Second,
		Reorder:     c.GetReorder(),
		Lag:         time.Duration(c.GetLag()),
		Resolver:    c.GetResolver(),
	}
}

func formatDistribution(d *statev1.DelayDistribution) map[string]any {
	var delays []time.Duration
	for _, delay := range d.GetValues() {
		delays = append(delays, time.Duration(delay))
	}
	switch kind := d.GetKind(); kind {
	case "fixed":
		return map[string]any{kind: delays[0]}
	case "uniform":
		return map[string]any{kind: map[string]any{"from": delays[0], "to": delays[1]}}
	case "lognormal":
		return map[string]any{kind: map[string]any{"median": delays[0], "sigma": d.GetSigma()}}
	case "empirical":
		return map[string]any{kind: delays}
	}
	return nil
}
