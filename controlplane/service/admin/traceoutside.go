package admin

import (
	"net/netip"

	"github.com/posternhq/postern/controlplane/model/reach"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// followOutside follows a connection to an address that no network interface has.
func (t *trace) followOutside(p *adminv1.ConnectionPath, address netip.Addr) error {
	if address.IsPrivate() && t.view.Settings().GetAddresses() != "as-is" {
		addHops(p, reach.Hop{Kind: reach.KindRoute, Detail: "no network interface has the address " + address.String()})
		return nil
	}
	if t.client.inVPC {
		addHops(p, reach.ToInternet(t.view, t.client.at)...)
	}
	switch {
	case len(p.GetHops()) > 0 && !p.GetReached():
		return nil
	case address.IsLoopback() || t.target.api != nil:
		return t.followRequest(p, arrival{source: t.client.address})
	}
	addUnchecked(p, reach.KindRoute, address.String(), "is outside the simulated network")
	return nil
}
