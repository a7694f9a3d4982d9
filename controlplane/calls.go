package controlplane

import (
	"context"
	"net/http"
	"time"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/clock"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// recordTimeout limits how long a call waits until its warning is stored.
const recordTimeout = 2 * time.Second

// recordCall stores a call for `postern warnings` if the call would fail on AWS.
func (s *Server) recordCall(call *statev1.ObservedCall) {
	decide := func(v *state.View) (*statev1.Txn, error) { return leniency.RecordCall(v, call, clock.Now()) }
	// Most calls need no write, which this node's own state shows.
	if txn, _ := decide(s.node.StaleView()); txn == nil {
		return
	}
	// The write is the node's own, so it must not inherit the caller's identity.
	ctx, cancel := context.WithTimeout(context.Background(), recordTimeout)
	defer cancel()
	if _, err := service.Commit(ctx, s.writes, decide); err != nil {
		s.cfg.Logger.Warn("a call would fail on AWS, and its warning could not be stored",
			"function", call.GetFunction(), "action", call.GetAction(), "host", call.GetHost(), "error", err)
	}
}

// withOrigin moves the origin of a function's request from its header to the request's context.
func (s *Server) withOrigin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token := r.Header.Get(servicehost.OriginHeader); token != "" {
			origin := serviceaccess.OpenOrigin(s.writes.Keyring, token, clock.Now())
			if origin == nil {
				http.Error(w, "The header "+servicehost.OriginHeader+" is invalid or has expired", http.StatusForbidden)
				return
			}
			r.Header.Del(servicehost.OriginHeader)
			r = r.WithContext(envelope.WithOrigin(r.Context(), origin))
		}
		next.ServeHTTP(w, r)
	})
}
