package dns

import (
	"strings"
	"testing"
)

// A simulation accepts faults in the syntax of `postern fault add`, and in the syntax of the simulation's
// first release.
func TestAsSimulated(t *testing.T) {
	for text, want := range map[string]string{
		"dns ns3 lag 5m":                "dns-lag@ns3:lag=5m0s",
		"dns ns3 lag 5m:from=1m,for=2m": "dns-lag@ns3:lag=5m0s,from=1m,for=2m",
		"dns all lost":                  "dns-lost",
		"dns all down:for=2m":           "dns-down:for=2m",
		"dns-lag@ns3:lag=5m":            "dns-lag@ns3:lag=5m",
	} {
		if got, err := asSimulated(text); err != nil || got != want {
			t.Errorf("simulated form of %q = %s, %v; want %s", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"dns ns3 idle":       `"idle": must be down`,
		"dns a.example down": "not names",
	} {
		if _, err := asSimulated(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("simulated form of %q: error = %v, want one containing %q", text, err, want)
		}
	}
}
