package controlplane

import (
	"github.com/posternhq/postern/controlplane/api/awshttp"
	"github.com/posternhq/postern/controlplane/api/forward"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/relay"
	"github.com/posternhq/postern/internal/clock"
)

// otherServices holds the parts of a node that call AWS services which another server may provide.
type otherServices struct {
	// forward is nil without --other-services.
	forward *forward.Forwarder
	relay   *relay.Relay
	// gateway knows which services Postern serves itself. It is set before the node serves any request.
	gateway *awshttp.Gateway
}

func (s *Server) initForwarderAndRelay() {
	s.forward = forward.New(forward.Config{
		Targets:    s.cfg.OtherServices,
		Network:    s.cfg.Network,
		Logger:     s.cfg.Logger.With("component", "forward", "node", s.cfg.ID),
		Registerer: s.cfg.Registerer,
	})
	s.relay = relay.New(relay.Config{
		View:         s.node.Store().View,
		Services:     func() relay.Services { return s.gateway },
		Other:        s.forward.Transport,
		FunctionCall: s.guard.FunctionCall,
		RecordCall:   s.recordCallWarning,
		Open:         s.cfg.Auth == AuthNone,
	})
}

// accountOfAccessKey returns the account of an access key, or "" if this node does not know the key.
func (s *Server) accountOfAccessKey(accessKeyID string) string {
	holder, _ := identity.Find(s.node.Store().View(), accessKeyID, clock.Now())
	if holder == nil {
		return ""
	}
	return holder.Account
}
