package admin

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/servicehost"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// hopName is the kind of the hop that resolves the target's name.
const hopName = "name"

// followName resolves the target's name as the client would, and follows each resulting address.
func (t *trace) followName() error {
	host := t.target.host
	if address, ok := parseAddress(host); ok {
		return t.followAddress(t.newPath(host), address, nil)
	}
	if t.client.function != nil && servicehost.IsService(host) {
		return t.followHost()
	}
	explained, err := t.admin.explainName(t.ctx, &dnsv1.Question{Name: host, Type: "A", Place: t.client.resolver()})
	if err != nil {
		return err
	}
	followed := map[string]bool{}
	// While a DNS change is propagating, name servers disagree, so the resolver has several possible
	// answers. Follow each of them.
	for _, o := range explained.GetServers()[0].GetExplanation().GetPlaces()[0].GetOutcomes() {
		if o.GetResult() == nil {
			return apierr.New(apierr.KindInvalid, "InvalidParameterValue",
				"The resolver %s forwards %s to another server: use the address that this server returns as the target",
				t.client.resolver(), host)
		}
		if t.client.function != nil && o.GetResult().GetRcode() == "REFUSED" && !servicehost.IsAWS(host) {
			return t.followHost()
		}
		addresses := addressesIn(o.GetResult().GetRecords())
		if len(addresses) == 0 && !followed[host] {
			followed[host] = true
			p := t.newPath(host)
			addHops(p, reach.Hop{Kind: hopName, Subject: host, Detail: t.unresolved(o.GetResult())})
		}
		for _, address := range addresses {
			if followed[address.String()] {
				continue
			}
			followed[address.String()] = true
			p := t.newPath(address.String())
			resolved := &reach.Hop{Kind: hopName, Subject: host, Passes: true, Detail: "resolves to " + address.String()}
			if err := t.followAddress(p, address, resolved); err != nil {
				return err
			}
		}
	}
	return nil
}

// unresolved says why the target's name has no address.
func (t *trace) unresolved(r *dnsv1.Result) string {
	symptom := "does not resolve (" + r.GetRcode() + "). "
	if causes := t.causes().Name(t.target.host, t.client.vpc()); len(causes) > 0 {
		return symptom + strings.Join(causes, " ")
	}
	return symptom + "postern dns explain " + t.target.host + " --at " + t.client.resolver() + " says why, and when that changes"
}

// addressesIn returns the addresses of the A records among records, which are in zone file format.
func addressesIn(records []string) (addresses []netip.Addr) {
	for _, record := range records {
		if fields := strings.Fields(record); len(fields) == 5 && fields[3] == "A" {
			if address, ok := parseAddress(fields[4]); ok {
				addresses = append(addresses, address)
			}
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses
}

func parseAddress(s string) (netip.Addr, bool) {
	address, err := netip.ParseAddr(s)
	return address, err == nil
}
