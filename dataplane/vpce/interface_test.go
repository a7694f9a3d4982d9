package vpce

import (
	"net/netip"
	"testing"
)

func TestListenerChoosesTheEndpoint(t *testing.T) {
	client := netip.MustParseAddrPort("127.0.0.1:40000")
	endpoint := netip.MustParseAddr("10.0.0.1")
	other := netip.MustParseAddr("10.0.0.2")
	for _, c := range []struct {
		name         string
		public       bool
		tied, called netip.Addr
		want         string
	}{
		{"a rewritten destination", false, endpoint, other, "vpce-1"},
		{"the destination of another endpoint", false, other, endpoint, "dropped"},
		{"a public listener on an endpoint's address", true, endpoint, endpoint, "vpce-1"},
		{"a public listener on another address", true, other, other, ""},
		{"a public listener on another port", true, netip.Addr{}, endpoint, ""},
	} {
		directory := &fake{at: endpoint, id: "vpce-1", admits: func(netip.Addr) bool { return true }}
		l := Listen(nil, Config{Directory: directory, Public: c.public, Interface: c.tied})
		check := func(a *Arrival, admitted bool) {
			t.Helper()
			got := "dropped"
			if admitted {
				got = a.Endpoint
			}
			if got != c.want {
				t.Errorf("endpoint with %s: got %q, want %q", c.name, got, c.want)
			}
		}
		check(l.Arrival(client, c.called))
		if !c.public {
			check(l.proxiedArrival(proxied{source: client.Addr(), called: c.called, endpoint: "vpce-1"}, client.Port()))
		}
	}
}
