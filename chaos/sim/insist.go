package sim

import (
	"context"
	"net/netip"
	"strconv"

	"github.com/posternhq/postern/chaos/history"
	clients "github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/controlplane/envelope"
)

// insist calls the shop API, and demands the version of that API's last acknowledged deployment.
func (l *load) insist(ctx context.Context, c *client, n int) {
	if n%clients.InsistEvery != 0 {
		return
	}
	line, demand := clients.Insisting(c.name, c.at.name, l.shop.id, l.shop.acknowledged)
	answered := l.record.Call(line)
	resp, err := l.get(ctx, c.at, internet, netip.Addr{}, l.shop.id+".execute-api."+region+".amazonaws.com", demand)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		line.Version, _ = strconv.ParseUint(header(resp, envelope.Version), 10, 64)
		clients.Insisted(line, resp.Code, resp.Header(), resp.Body.Bytes())
	})
}
