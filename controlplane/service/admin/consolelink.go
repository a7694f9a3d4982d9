package admin

import (
	"bytes"
	"context"
	"crypto/rand"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// linkLife is how long a link from `postern console` stays valid.
const linkLife = time.Minute

// linkKey returns the key of the record that stores an access key's unused console link. Each access key
// has at most one link, so that links cannot fill up the state.
func linkKey(accessKeyID string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_TOKEN, ID: "console-link/" + accessKeyID}
}

// CreateConsoleLink creates a sign-in link for the holder of the access key that signed the call, replacing
// any earlier link. If authentication is off, the link has no token.
func (a *server) CreateConsoleLink(ctx context.Context, req *adminv1.CreateConsoleLinkRequest) (*adminv1.CreateConsoleLinkResponse, error) {
	if !a.cfg.Guarded {
		return &adminv1.CreateConsoleLinkResponse{}, nil
	}
	return service.Change(ctx, a.cfg.Config, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*adminv1.CreateConsoleLinkResponse], error) {
		if c.AccessKeyID == "" {
			return nil, apierr.BadRequest("The call was not signed with an access key")
		}
		key := linkKey(c.AccessKeyID)
		token := c.AccessKeyID + "." + rand.Text()
		end := a.cfg.Now().Add(linkLife).Unix()
		return service.NewDecision(&statev1.Txn{
			Guards: []*statev1.Guard{{Key: key.Proto(), ModifyIndex: v.Get(key).GetModifyIndex()}},
			Puts: []*statev1.Record{{Key: key.Proto(), Value: &statev1.Record_Token{Token: &statev1.Token{
				Operation: "console-link", Fingerprint: identity.HashToken(token), ExpiresAt: end,
			}}}},
		}, &adminv1.CreateConsoleLinkResponse{Token: token, ExpiresAt: end}), nil
	})
}

// UseConsoleLink redeems the caller's link. If several calls present the same token, only one succeeds.
func (a *server) UseConsoleLink(ctx context.Context, req *adminv1.UseConsoleLinkRequest) (*adminv1.UseConsoleLinkResponse, error) {
	return service.Change(ctx, a.cfg.Config, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*adminv1.UseConsoleLinkResponse], error) {
		link := v.Get(linkKey(c.AccessKeyID))
		if !bytes.Equal(link.GetToken().GetFingerprint(), identity.HashToken(req.GetToken())) ||
			a.cfg.Now().Unix() >= link.GetToken().GetExpiresAt() {
			return nil, apierr.NotFound(
				"This link has been used, replaced by a newer one, or is older than a minute. `postern console` makes another one")
		}
		return service.NewDecision(service.DeleteTxn(link), &adminv1.UseConsoleLinkResponse{}), nil
	})
}
