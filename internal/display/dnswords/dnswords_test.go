package dnswords

import (
	"strings"
	"testing"
	"time"

	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

func TestResult(t *testing.T) {
	for want, result := range map[string]*dnsv1.Result{
		"forwarded to another server": nil,
		"none: the query times out":   {},
		"referral to a, b":            {Rcode: "NOERROR", Referral: []string{"a", "b"}},
		"a; b":                        {Rcode: "NOERROR", Records: []string{"a", "b"}},
		"a; then NXDOMAIN":            {Rcode: "NXDOMAIN", Records: []string{"a"}},
		"no records of this type, negative TTL 5 s": {Rcode: "NOERROR", NegativeTtl: 5},
		"NXDOMAIN, negative TTL 5 s":                {Rcode: "NXDOMAIN", NegativeTtl: 5},
		"SERVFAIL":                                  {Rcode: "SERVFAIL"},
	} {
		if got := Result(result); got != want {
			t.Errorf("Result(%v) = %q, want %q", result, got, want)
		}
	}
}

func TestChange(t *testing.T) {
	const at = int64(90 * time.Second)
	for want, place := range map[string]*dnsv1.PlaceAnswer{
		"not scheduled": {},
		"in 1m30s of DNS time, clock frozen: REFUSED": {ChangesAt: at, Then: &dnsv1.Result{Rcode: "REFUSED"}},
		"(9.0s of real time) at the earliest":         {ChangesAt: at, ChangesAtWall: 1, NotBefore: true},
	} {
		if got := Change(&dnsv1.Explanation{Speed: 10}, place); !strings.HasSuffix(got, want) {
			t.Errorf("Change(%v) = %q, want the suffix %q", place, got, want)
		}
	}
}

func TestResolutionNamesRecordsAndChecks(t *testing.T) {
	outcome := &dnsv1.Outcome{Links: []*dnsv1.Link{{Choices: []*dnsv1.Choice{
		{Record: "west", HealthCheckId: "1"},
		{Record: "east", Chosen: true, Healthy: true, EvaluatesTargetHealth: true},
		{Record: "one", Chosen: true, Healthy: true, Addresses: []string{"10.0.0.1"}},
		{Record: "two", Chosen: true, Healthy: true, Addresses: []string{"10.0.0.2"}},
	}}}}
	const want = "uses east (healthy by EvaluateTargetHealth) and two (no health check) " +
		"instead of west (unhealthy by health check 1), and resolves to 10.0.0.2"
	if got := Resolution(outcome, "10.0.0.2"); got != want {
		t.Errorf("the resolution is %q, want %q", got, want)
	}
}
