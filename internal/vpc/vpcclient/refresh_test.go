package vpcclient

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/internal/netx"
)

// The control plane needs half a second to respond. A call waits for it only if the old placement could give a wrong result.
func TestWhichCallsWaitForTheControlPlane(t *testing.T) {
	assigned, _ := netx.ParseAssigned([]string{"10.0.0.9", "10.1.0.9"})
	old := Placement{VPC: "old", Assigned: assigned, Mappings: []Mapping{{Prefix: netip.MustParsePrefix("10.0.0.0/16")}}}
	refusal := errors.New("the VPC does not exist")
	for name, c := range map[string]struct {
		address, want string
		isMeasured    bool
		age           time.Duration
		err           error
	}{
		"a known endpoint":            {address: "10.0.0.9", want: "old"},
		"a public API":                {address: "127.0.0.1", want: "old"},
		"a new endpoint":              {address: "10.0.0.10", want: "new"},
		"an endpoint in a new peer":   {address: "10.1.0.9", want: "new"},
		"a measured program":          {address: "10.0.0.10", isMeasured: true, want: "old"},
		"a refusal and a recent copy": {address: "10.0.0.10", err: refusal, want: "old"},
		"a refusal and an old copy":   {address: "10.0.0.10", err: refusal, age: time.Minute},
		"an outage and an old copy":   {address: "10.0.0.10", err: errLeaderless, age: time.Minute, want: "old"},
	} {
		synctest.Test(t, func(t *testing.T) {
			resolve := func(context.Context, Where) (Placement, error) {
				time.Sleep(time.Second / 2)
				return Placement{VPC: "new"}, c.err
			}
			p, err := New(Config{Network: netx.Host(), Resolve: resolve, Logger: slog.New(slog.DiscardHandler), IsMeasured: c.isMeasured})
			if err != nil {
				t.Fatal(err)
			}
			p.storePlacement(Where{}, old, time.Now().Add(-time.Millisecond-c.age))
			got, err := p.placementForAPI(t.Context(), Where{}, time.Now(), netip.MustParseAddr(c.address))
			if got.VPC != c.want || (err != nil) != (c.want == "") {
				t.Errorf("%s: got the placement %q, %v; want %q", name, got.VPC, err, c.want)
			}
			// The breaker's probes end by themselves.
			time.Sleep(time.Hour)
		})
	}
}

func TestNamesThatAlwaysLeadToEdges(t *testing.T) {
	for name, want := range map[string]bool{
		"abcde12345.execute-api.us-west-2.amazonaws.com": true,
		"abcde12345.execute-api.example.com":             false,
		"shop-1.elb.us-west-2.amazonaws.com":             false,
	} {
		if got := isAPIName(name); got != want {
			t.Errorf("isAPIName(%s) = %v, want %v", name, got, want)
		}
	}
}
