package apigateway

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Checkpoints saves and restores the content of an API, so that a stack rollback can undo an OpenAPI
// import. No AWS operation can do that, because an import deletes objects and recreating them assigns new
// IDs. Callers must check permissions themselves.
type Checkpoints struct{ s *server }

// NewCheckpoints returns a Checkpoints that uses the given service configuration.
func NewCheckpoints(cfg service.Config) Checkpoints {
	cfg = cfg.WithDefaults()
	return Checkpoints{&server{cfg: cfg, changes: dnschange.NewLedger(cfg)}}
}

// Save returns a checkpoint of everything that an import can change in an API, except the resource policy,
// which requires a separate permission. Equal APIs produce equal checkpoints.
func (c Checkpoints) Save(ctx context.Context, id string) ([]byte, error) {
	a, err := c.s.readAPI(ctx, id, nil)
	if err != nil {
		return nil, err
	}
	settings := proto.CloneOf(a.RestApi)
	settings.Policy, settings.Tags = nil, nil
	saved := &statev1.Txn{Puts: []*statev1.Record{state.NewRecord(state.KeyOf(a.record.Key), settings)}}
	for _, r := range a.editable() {
		saved.Puts = append(saved.Puts, &statev1.Record{Key: r.Key, Value: r.Value})
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(saved)
}

// Restore returns an API to the state saved in a checkpoint.
func (c Checkpoints) Restore(ctx context.Context, id string, checkpoint []byte) error {
	_, err := service.Commit(ctx, c.s.cfg, func(v *state.View) (*statev1.Txn, error) {
		saved := &statev1.Txn{}
		if err := proto.Unmarshal(checkpoint, saved); err != nil {
			return nil, err
		}
		now, err := findAPI(v, service.CallerOf(ctx), id, nil)
		if err != nil {
			return nil, err
		}
		settings := saved.Puts[0].GetRestApi()
		settings.Policy, settings.Tags = now.Policy, now.Tags
		return c.s.replace(now, settings, saved.Puts[1:]), checkAssociations(v, now.who.Region, settings, now.RestApi)
	})
	return err
}
