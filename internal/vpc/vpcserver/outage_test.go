package vpcserver

import (
	"testing"
	"time"

	"github.com/posternhq/postern/internal/outage"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

func TestHealthCheckIsDelayedButIsNoHit(t *testing.T) {
	slow := &outagev1.Outage{Fault: "server web slow 1s", DelayNanos: int64(time.Second), Share: 1}
	outages := outage.List{slow}
	for beginning, want := range map[string]int64{
		"GET / HTTP/1.1\r\nHost: web\r\nUser-Agent: ELB-HealthChecker/2.0\r\n\r\n": 0,
		"GET / HTTP/1.1\r\nHost: web\r\nUser-Agent: curl/8\r\n\r\n":                1,
		"*1\r\n$4\r\nPING\r\n": 1,
	} {
		tally := outage.NewTally("", func() outage.List { return outages })
		effect := drawForExchange(outages, []byte(beginning), tally)
		if hits := tally.TakeHits()[outage.Key(slow)]; hits != want || effect.Delay != time.Second {
			t.Errorf("%q: got %d hits and a delay of %v, want %d hits and 1s", beginning, hits, effect.Delay, want)
		}
	}
}
