package console

import (
	"slices"
	"testing"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

func TestMapLocatesHopsWithoutTheirDetails(t *testing.T) {
	const endpoint, near, far, inner = "vpce-0000000a", "tgw-0000000a", "tgw-0000000b", "vpce-0000000b"
	g := newMapGraph()
	g.add(mapObject{ID: "link", Kind: mapLink})
	g.add(mapObject{ID: "balancer", Name: "back", Kind: mapBalancer})
	var p mapPath
	for _, hop := range []*adminv1.Hop{
		{Kind: hopkind.Name, Reason: hopv1.Reason_REASON_RESOLVES_TO_ENDPOINT, LeadsTo: endpoint},
		{Kind: reach.KindRoute, LeadsTo: near},
		{Kind: reach.KindGateway, LeadsTo: far},
		{Kind: reach.KindGateway},
		{Kind: reach.KindIngress},
		{Kind: reach.KindLink, Subject: "link", LeadsTo: "back"},
		{Kind: reach.KindIngress},
		{Kind: reach.KindTarget, LeadsTo: inner},
	} {
		hop.Passes = true
		hop.Detail = "nonsense of vpce-ffffffff"
		p.Hops = append(p.Hops, mapHop{Hop: hop})
	}
	want := []string{internetID, near, far, endpoint, "link", "balancer", inner}
	if got := p.locate(g, g.byID[internetID]); !slices.Equal(got, want) {
		t.Errorf("the request visits %q, want %q", got, want)
	}
}
