package controlplane

import (
	"testing"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/poll"
)

func TestEveryNodeListsAllFlows(t *testing.T) {
	t.Parallel()
	c := startTrio(t, shortHeartbeat)
	c.leader(t, c.nodes...)
	for _, node := range c.nodes {
		pool := &adminv1.Flow{Kind: adminv1.FlowKind_FLOW_KIND_CONNECTION, Client: "internet", Name: "db.test", Count: 1}
		report := &adminv1.ReportFlowsRequest{Reporter: node.cfg.ID, Flows: []*adminv1.Flow{pool}}
		if _, err := adminv1.NewAdminClient(node.Conn()).ReportFlows(within(t, time.Minute), report); err != nil {
			t.Fatalf("reporting to %s failed: %v", node.cfg.ID, err)
		}
	}
	list := func(node *Server) *adminv1.ListFlowsResponse {
		request := &adminv1.ListFlowsRequest{WithinMs: time.Hour.Milliseconds()}
		flows, err := adminv1.NewAdminClient(node.Conn()).ListFlows(within(t, time.Minute), request)
		if err != nil {
			t.Fatalf("listing at %s failed: %v", node.cfg.ID, err)
		}
		return flows
	}
	for _, node := range c.nodes {
		poll.WithBackoff(t, node.cfg.ID+" lists one flow with all three reports", func() bool {
			got := list(node)
			return !got.GetIncomplete() && len(got.GetFlows()) == 1 && got.GetFlows()[0].GetCount() == 3
		})
	}
	c.setCut(true, c.nodes[0])
	poll.WithBackoff(t, "the list is incomplete without a node", func() bool { return list(c.nodes[1]).GetIncomplete() })
}
