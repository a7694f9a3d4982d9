package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func TestEdgesOfRealEndpoint(t *testing.T) {
	for _, c := range []struct {
		addresses string
		// ports contains the --edge-port of the edges in the zones a and b.
		ports           []uint32
		want            string
		note, unchecked bool
	}{
		{"as-is", []uint32{443, 443}, "", false, false},
		{"as-is", []uint32{8443, 8443}, "--edge-port is 8443 (a, b)", true, true},
		{"as-is", []uint32{443, 8443}, "[10.1.1.4:443] the edges disagree", false, true},
		{"as-is", []uint32{443}, "its address 10.1.1.4", false, false},
		{"loopback", []uint32{8443}, "", false, false},
	} {
		t.Run(fmt.Sprint(c.addresses, c.ports), func(t *testing.T) {
			l := newLab(t)
			ok(l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Addresses: &c.addresses}}))
			vpc := l.VPCWithDNS("10.1.0.0/16")
			first := l.Subnet(vpc, "10.1.0.0/24", "us-west-2a")
			second := l.Subnet(vpc, "10.1.1.0/24", "us-west-2b")
			l.Endpoint(vpc, first.GetSubnetId(), second.GetSubnetId())
			for i, port := range c.ports {
				id := []string{"a", "b"}[i]
				edge := &adminv1.PlaceRegistration{Id: id, Kind: "edge", Instance: "i", Carrier: id, Az: id, VpcPort: port}
				ok(l.RegisterPlaces(t.Context(), &adminv1.RegisterPlacesRequest{Places: []*adminv1.PlaceRegistration{edge}}))
			}
			var got string
			var note bool
			for _, u := range unservedResources(l.View()) {
				if u.GetReason() != "no DNS server is registered" {
					got += fmt.Sprintln(u.GetNames(), u.GetReason())
					note = u.GetNote()
				}
			}
			if (got == "") != (c.want == "") || !strings.Contains(got, c.want) || note != c.note {
				t.Errorf("got %q (note: %t), want %q (note: %t)", got, note, c.want, c.note)
			}
			admin := l.asked(func(syncv1.Domain, *syncv1.Query) *ask.Asked { return &ask.Asked{} })
			why := ok(admin.ExplainConnection(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: vpc, Target: "10.1.1.4"}))
			if strings.Contains(why.GetSummary(), "Left unchecked: port") != c.unchecked {
				t.Errorf("got %q, want an unchecked port: %t", why.GetSummary(), c.unchecked)
			}
			if strings.Contains(why.GetSummary(), "real network") != (c.addresses == "as-is") {
				t.Errorf("got %q, want an unchecked real network only with real addresses", why.GetSummary())
			}
		})
	}
}

func TestBalancerZoneWithoutEdge(t *testing.T) {
	b := &statev1.LoadBalancer{Interfaces: []*statev1.BalancerInterface{{Zone: "us-west-2a"}, {Zone: "us-west-2b"}}}
	if got := checkEachZone(b, [][]string{{"a"}}); !strings.Contains(got.GetReason(), "in us-west-2b,") {
		t.Errorf("got %v, want a problem in us-west-2b", got)
	}
	if got := checkEachZone(b, [][]string{{"a"}, {"b"}}); got != nil {
		t.Errorf("got %v, want no problem", got)
	}
}

func TestEdgesBehindAProxyAreOnlyANote(t *testing.T) {
	l := newLab(t)
	ok(l.UpdateSettings(l.Ctx(), &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Addresses: new("as-is")}}))
	vpc := l.VPCWithDNS("10.1.0.0/16")
	l.Endpoint(vpc, l.Subnet(vpc, "10.1.0.0/24", "us-west-2a").GetSubnetId())
	edge := &adminv1.PlaceRegistration{Id: "e", Kind: "edge", Instance: "i", Carrier: "e", Az: "none"}
	ok(l.RegisterPlaces(t.Context(), &adminv1.RegisterPlacesRequest{Places: []*adminv1.PlaceRegistration{edge}}))
	if got := unservedResources(l.View())[0]; !got.GetNote() || !strings.Contains(got.GetReason(), "cannot be checked") {
		t.Errorf("got %v, want a note", got)
	}
}

func TestResolversOnLoopback(t *testing.T) {
	for address, want := range map[string]bool{"127.0.0.1:4753": true, "0.0.0.0:53": false, "10.0.0.1:53": false} {
		if got := checkResolverAddresses([]*statev1.Place{{Address: address}}); got.GetNote() != want {
			t.Errorf("%s: got %v, want a note: %t", address, got, want)
		}
	}
}
