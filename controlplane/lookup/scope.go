// Package lookup finds the resources, clients and places that users name in commands, by ID, name or label. The admin
// service and the trace share it, so `postern vpc exec` and `postern vpc why` agree on what a name means. It only reads.
package lookup

import (
	"errors"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Scope is the part of a View that one caller may use. It is safe for concurrent use.
type Scope struct {
	View   *state.View
	Caller service.Caller
	// Config limits the scope to the caller's account if it is Guarded. It also supplies the IDs of new interfaces.
	Config service.Config
}

// MayUse reports whether a caller may use an EC2 resource, such as a VPC. With authentication on, the
// resource must belong to the caller's account. With authentication off, any resource may be used.
func (s Scope) MayUse(r *statev1.Record) bool {
	return !s.Config.Guarded || r.GetKey().GetAccount() == s.Caller.Account
}

func IsNotFound(err error) bool {
	e, ok := errors.AsType[*apierr.Error](err)
	return ok && e.Kind == apierr.KindNotFound
}
