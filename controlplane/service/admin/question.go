package admin

import (
	"context"

	"github.com/posternhq/postern/controlplane/ask"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// unreached is ask.Unreached for the places that are registered now.
func (a *server) unreached(asked *ask.Asked, kind string, answered func(carrier string) bool) map[string]string {
	return ask.Unreached(a.cfg.Cluster.StaleView(), asked, kind, answered)
}

func (a *server) explainName(ctx context.Context, question *dnsv1.Question) (*adminv1.ExplainNameResponse, error) {
	return ask.ExplainName(ctx, a.cfg.Questions, a.cfg.Cluster.StaleView(), question)
}
