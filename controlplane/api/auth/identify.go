package auth

import (
	"context"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
)

// identify determines the caller of a request when authentication is off. If the request has an existing
// access key, the key's owner is the caller, regardless of the rest of the request. Otherwise, the request
// belongs to the account that it names.
//
// Nothing is verified, so inactive and expired keys identify their owners, too.
func (g *Guard) identify(ctx context.Context) context.Context {
	given := envelope.Get(ctx, envelope.AccessKey)
	if !identity.IsAccessKeyID(given) {
		return ctx
	}
	// Try this node's local state first. If the key is not there, another node may have just created it, so
	// try again with a linearizable read.
	h, _ := identity.Find(g.cfg.Latest(), given, g.cfg.Now())
	if h == nil && envelope.Get(ctx, envelope.Consistency) != "stale" {
		// Without a leader, the request belongs to the account that it names.
		if v, err := g.cfg.View(ctx); err == nil {
			h, _ = identity.Find(v, given, g.cfg.Now())
		}
	}
	if h == nil {
		return ctx
	}
	return asCaller(ctx, h)
}
