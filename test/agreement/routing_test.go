package agreement

import (
	"fmt"
	"time"

	"github.com/posternhq/postern/controlplane/model/reach"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

var routingChanges = []*change{
	{
		name:     "primary record loses its targets",
		subject:  "ALB's server",
		apply:    deregisterServer,
		affects:  plainRequest().to("failover records"),
		survives: true,
	},
	{
		name:    "one weighted record loses its targets",
		subject: "ALB's server",
		apply:   deregisterServer,
		affects: plainRequest().to("weighted records"),
		stopsAt: reach.KindHealth,
	},
}

func deregisterServer(w *world) func() {
	return w.deregister("AlbToServer", []*elbv2v1.TargetDescription{{Id: new(w.id("Server"))}})
}

// settlingTime limits the wait for health. An edge that is cut off can keep a name unsettled.
const settlingTime = 5 * time.Second

// selection waits until the health behind a request's name has settled, which the barrier does not cover. It returns the
// addresses that the name's records then select, or "" if they do not depend on health.
func (w *world) selection(q request, m *message) string {
	if !q.name.followsHealth {
		return ""
	}
	request := &adminv1.ExplainNameRequest{Question: &dnsv1.Question{Name: m.host(), Place: w.id("Hub"), Routing: true}}
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		response, err := w.cluster.admin.ExplainName(w.ctx, request)
		if err != nil && time.Since(began) < timeout {
			// On a loaded machine, the DNS server can be too slow.
			continue
		}
		routing := must(response, err).GetServers()[0].GetExplanation().GetPlaces()[0].GetRouting()
		if routing.GetSettled() || time.Since(began) > settlingTime {
			return fmt.Sprint(routing.GetCandidates())
		}
	}
}
