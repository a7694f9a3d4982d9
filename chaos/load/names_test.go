package load

import (
	"testing"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestDNSLimitsOfCustomProfiles(t *testing.T) {
	minute := &statev1.DelayDistribution{Kind: "fixed", Values: []int64{int64(time.Minute)}}
	for _, c := range []struct {
		profile *statev1.DnsProfile
		ttl     uint32
		tooSlow bool
	}{
		{TemporaryClusterSettings().GetCustomDnsProfile(), 2, false},
		{&statev1.DnsProfile{PositiveTtl: 1, Resolver: "ttl-min=90"}, 90, true},
		{&statev1.DnsProfile{PositiveTtl: 1, Resolver: "serve-stale=1d"}, 30, true},
		{&statev1.DnsProfile{NegativeTtl: 300}, 0, true},
		{&statev1.DnsProfile{Endpoint: minute}, 0, true},
	} {
		got, err := DNSLimitsFor(&adminv1.Settings{DnsProfile: new("own"), CustomDnsProfile: c.profile, DnsSpeed: new(1.0)})
		if err != nil || got.TTL != c.ttl || got.TooSlowToAwait() != c.tooSlow {
			t.Errorf("%v: got %+v and %v, want the TTL %d and too slow = %t", c.profile, got, err, c.ttl, c.tooSlow)
		}
	}
}
