package trace

import (
	"context"
	"testing"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// lab has a state and an EC2 service. Each test supplies the replies of edges and DNS servers.
type lab struct{ *servicetest.Lab }

func newLab(t *testing.T) *lab { return &lab{servicetest.NewLab(t, ec2.New)} }

type answering func(syncv1.Domain, *syncv1.Query) *ask.Asked

func (f answering) Ask(_ context.Context, domain syncv1.Domain, q *syncv1.Query) (*ask.Asked, error) {
	return f(domain, q), nil
}

// asked returns a tracer of the current state, whose questions go to answer.
func (l *lab) asked(answer answering) *Tracer {
	return New(Config{Scope: lookup.Scope{View: l.View(), Caller: service.CallerOf(l.Ctx()), Config: l.Config}, Questions: answer})
}

// alone returns a tracer of a cluster without connected edges and DNS servers.
func (l *lab) alone() *Tracer {
	return l.asked(func(syncv1.Domain, *syncv1.Query) *ask.Asked { return &ask.Asked{} })
}

func (l *lab) registerEdge(id, zone string) {
	place := &statev1.Place{Id: id, Kind: "edge", Instance: "i", Carrier: id, Az: zone}
	l.Cluster.Put(l.T, state.NewRecord(state.Key{Type: statev1.Type_TYPE_PLACE, ID: id}, place))
}

// ok returns the response of a call that must succeed.
func ok[T any](answer T, err error) T {
	if err != nil {
		panic(err)
	}
	return answer
}
