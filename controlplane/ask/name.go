package ask

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// ExplainName collects the explanations of all DNS servers.
func ExplainName(ctx context.Context, q Questions, v *state.View, question *dnsv1.Question) (*adminv1.ExplainNameResponse, error) {
	asked, err := q.Ask(ctx, syncv1.Domain_DOMAIN_DNS, &syncv1.Query{Question: &syncv1.Query_Name{Name: question}})
	if err != nil {
		return nil, err
	}
	answer := &adminv1.ExplainNameResponse{}
	heard := map[string]bool{}
	refused, known := "", []string(nil)
	for _, r := range asked.Replies {
		e := r.GetAnswer().GetExplanation()
		switch {
		case e == nil || heard[r.GetCarrier()]:
			continue
		case e.GetRefused() != "":
			refused, known = e.GetRefused(), append(known, e.GetKnown()...)
		default:
			faults := linkFaultsOf(r.GetCarrier(), r.GetAnswer().GetFaults())
			answer.Servers = append(answer.Servers, &adminv1.NameServer{Id: r.GetCarrier(), Explanation: e, LinkFaults: faults})
		}
		heard[r.GetCarrier()] = true
	}
	answer.Unreached = UnreachedServers(v, asked, heard)
	slices.SortFunc(answer.Servers, func(a, b *adminv1.NameServer) int { return cmp.Compare(a.GetId(), b.GetId()) })
	switch {
	case len(answer.Servers) > 0:
		return answer, nil
	case len(known) > 0:
		slices.Sort(known)
		return nil, apierr.NotFound("%s: must be one of %s", refused, strings.Join(known, ", "))
	case refused != "":
		return nil, apierr.BadRequest("%s", refused)
	}
	return nil, apierr.New(apierr.KindUnavailable, "", "no DNS server answers. Not reached: %s", Listed(answer.Unreached))
}

// UnreachedServers maps each DNS server that did not respond to the reason.
func UnreachedServers(v *state.View, asked *Asked, heard map[string]bool) map[string]string {
	return Unreached(v, asked, "authority", func(carrier string) bool { return heard[carrier] })
}

// linkFaultsOf returns those of a DNS server's faults that affect its clients.
func linkFaultsOf(server string, texts []string) (affecting []string) {
	for _, f := range HarmfulFaults(texts, func(f fault.Fault) bool { return f.AffectsClientsOf(server) }) {
		affecting = append(affecting, f.String())
	}
	return affecting
}
