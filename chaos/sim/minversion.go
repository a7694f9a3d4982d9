package sim

import (
	"context"
	"net/netip"
	"strconv"

	"github.com/posternhq/postern/chaos/history"
	clients "github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/controlplane/envelope"
)

// maybeInvokeWithMinVersion calls the shop API, and demands the version of that API's last acknowledged deployment.
func (l *load) maybeInvokeWithMinVersion(ctx context.Context, c *client, n int) {
	if n%clients.MinVersionEvery != 0 {
		return
	}
	line, demand := clients.NewMinVersionRequest(c.name, c.target.name, l.shop.id, l.shop.acknowledged)
	answered := l.recorder.BeginCall(line)
	resp, err := l.getFromEdge(ctx, c.target, publicClientAddr, netip.Addr{}, l.shop.id+".execute-api."+region+".amazonaws.com", demand)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		line.Version, _ = strconv.ParseUint(responseHeader(resp, envelope.Version), 10, 64)
		clients.RecordMinVersionResponse(line, resp.Code, resp.Header(), resp.Body.Bytes())
	})
}
