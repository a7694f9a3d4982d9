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

// linkLife is how long a link of `postern console` is good.
const linkLife = time.Minute

// linkKey is the key of the record that the link of an access key has until it is used. There is
// one for each key, so that links can't fill the state.
func linkKey(accessKeyID string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_TOKEN, ID: "console-link/" + accessKeyID}
}

// CreateConsoleLink makes a link for the holder of the access key that the call was signed with,
// in place of an earlier one. Where nobody signs in, it has no token.
func (a *server) CreateConsoleLink(ctx context.Context, req *adminv1.CreateConsoleLinkRequest) (*adminv1.CreateConsoleLinkResponse, error) {
	if !a.cfg.Guarded {
		return &adminv1.CreateConsoleLinkResponse{}, nil
	}
	return service.Change(ctx, a.cfg.Config, req, func(v *state.View, c service.Caller) (*service.Decision[*adminv1.CreateConsoleLinkResponse], error) {
		if c.AccessKeyID == "" {
			return nil, apierr.BadRequest("The call was not signed with an access key")
		}
		key, token, end := linkKey(c.AccessKeyID), c.AccessKeyID+"."+rand.Text(), a.cfg.Now().Add(linkLife).Unix()
		return service.Decided(&statev1.Txn{
			Guards: []*statev1.Guard{{Key: key.Proto(), ModifyIndex: v.Get(key).GetModifyIndex()}},
			Puts: []*statev1.Record{{Key: key.Proto(), Value: &statev1.Record_Token{Token: &statev1.Token{
				Operation: "console-link", Fingerprint: identity.HashToken(token), ExpiresAt: end,
			}}}},
		}, &adminv1.CreateConsoleLinkResponse{Token: token, ExpiresAt: end}), nil
	})
}

// UseConsoleLink ends the caller's link. Of several calls with the same token, one succeeds.
func (a *server) UseConsoleLink(ctx context.Context, req *adminv1.UseConsoleLinkRequest) (*adminv1.UseConsoleLinkResponse, error) {
	return service.Change(ctx, a.cfg.Config, req, func(v *state.View, c service.Caller) (*service.Decision[*adminv1.UseConsoleLinkResponse], error) {
		link := v.Get(linkKey(c.AccessKeyID))
		if !bytes.Equal(link.GetToken().GetFingerprint(), identity.HashToken(req.GetToken())) || a.cfg.Now().Unix() >= link.GetToken().GetExpiresAt() {
			return nil, apierr.NotFound("This link has been used, replaced by a newer one, or is older than a minute. `postern console` makes another one")
		}
		return service.Decided(service.Removed(link), &adminv1.UseConsoleLinkResponse{}), nil
	})
}
