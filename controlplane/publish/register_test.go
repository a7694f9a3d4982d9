package publish

import (
	"context"
	"errors"
	"testing"

	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// A node that is cut off cannot write, but must still serve a DNS server that has not changed.
func TestDNSServerReconnectsWithoutAWrite(t *testing.T) {
	txn := &statev1.Txn{}
	for id, carrier := range map[string]string{"ns1": "dns1", "ns2": "dns1", "other": "dns2"} {
		place := &statev1.Place{Id: id, Carrier: carrier, Kind: "authority", Instance: "first"}
		txn.Puts = append(txn.Puts, state.NewRecord(state.Key{Type: statev1.Type_TYPE_PLACE, ID: id}, place))
	}
	p := &Publisher{}
	store := state.New()
	store.Apply(1, []*statev1.Txn{txn})
	p.cfg.Store = store
	p.cfg.Register = func(context.Context, *adminv1.RegisterPlacesRequest) error {
		return errors.New("the node has tried to write")
	}
	p.cutOff.Store(true)
	for name, c := range map[string]struct {
		change func(*syncv1.Hello)
		want   error
	}{
		"unchanged":           {func(*syncv1.Hello) {}, nil},
		"forwarded addresses": {func(h *syncv1.Hello) { h.Places[0].ForwardedAddresses = []string{"10.0.0.2:53"} }, nil},
		"another zone":        {func(h *syncv1.Hello) { h.Places[0].Az = "b" }, errCutOff},
		"another address":     {func(h *syncv1.Hello) { h.Places[0].Address = "10.0.0.2:53" }, errCutOff},
		"a name server less":  {func(h *syncv1.Hello) { h.Places = h.Places[:1] }, errCutOff},
	} {
		hello := &syncv1.Hello{Rewinds: true, Carrier: "dns1", Index: 1, Places: []*syncv1.PlaceInfo{
			{Id: "ns1", Kind: "authority", Instance: "first"},
			{Id: "ns2", Kind: "authority", Instance: "first"},
		}}
		c.change(hello)
		if isFresh, _, err := p.registerPlaces(t.Context(), syncv1.Domain_DOMAIN_DNS, hello); isFresh || !errors.Is(err, c.want) {
			t.Errorf("%s: got a new registration: %v, and the error %v; want the error %v", name, isFresh, err, c.want)
		}
	}
}
