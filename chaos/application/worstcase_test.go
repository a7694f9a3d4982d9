package application

import (
	"testing"
	"time"

	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

func TestCopingWithOneAddressExcusesNoOther(t *testing.T) {
	m := &measurement{
		ownClient: true,
		healthy:   &survey{selected: []string{"10.0.1.1", "10.0.2.1", "10.0.3.1"}},
		current:   &survey{selected: []string{"10.0.3.1"}},
		copedWith: []string{"10.0.1.1"},
	}
	if m.clientNeedsNoFailover() {
		t.Error("a program that has met one of two withdrawn addresses needs no failover")
	}
	m.copedWith = append(m.copedWith, "10.0.2.1")
	if !m.clientNeedsNoFailover() {
		t.Error("a program that has met both withdrawn addresses needs a failover")
	}
}

func TestTTLOfChange(t *testing.T) {
	part := func(name string, ttl time.Duration, values ...string) *dnsv1.AnswerPart {
		return &dnsv1.AnswerPart{Name: name, Ttl: int64(ttl), Values: values}
	}
	routing := func(parts ...*dnsv1.AnswerPart) *dnsv1.Routing {
		return &dnsv1.Routing{Parts: parts, Ttl: int64(time.Hour)}
	}
	var (
		front      = part("www.", 5*time.Minute, "balancer.")
		movedFront = part("www.", time.Second, "standby.")
		bothZones  = part("balancer.", time.Minute, "10.0.1.1", "10.0.2.1")
		oneZone    = part("balancer.", time.Minute, "10.0.2.1")
		primary    = part("api.", 10*time.Second, "www.")
		standby    = part("api.", 2*time.Minute, "standby.")
	)
	tests := []struct {
		name        string
		before, now *dnsv1.Routing
		want        time.Duration
	}{
		{"a plain CNAME in front of a balancer", routing(front, bothZones), routing(front, oneZone), time.Minute},
		{"a plain CNAME that a program has changed", routing(front, bothZones), routing(movedFront), 5 * time.Minute},
		{"a failover record in front of a CNAME", routing(primary, front, bothZones), routing(standby), 10 * time.Second},
		{"a failback", routing(standby), routing(primary, front, bothZones), 2 * time.Minute},
		{"one of two weighted records", routing(primary, standby, front, bothZones), routing(primary, front, bothZones), 2 * time.Minute},
		{"a DNS server that lists no parts", routing(), routing(), time.Hour},
	}
	for _, tt := range tests {
		if got := ttlOfChange(tt.before, tt.now); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
