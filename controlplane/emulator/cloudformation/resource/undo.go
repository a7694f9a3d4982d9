package resource

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Undo is an entry of the undo log.
type Undo = statev1.StackUndo

// touches returns the settings that a call is about to change, without their values.
func (s *Step) touches(operation string, in values) (all []*Undo) {
	of, name, _ := strings.Cut(operation, ".")
	known := values{}
	for _, members := range []values{s.values, in} {
		for member, v := range members {
			known[plainName(member)] = v
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(settings)) {
		changes := slices.Contains(settings[kind].calls, name)
		if kind == apiPolicy && name == "UpdateRestApi" {
			changes = slices.ContainsFunc(tree.List(in["PatchOperations"]), func(p any) bool { return tree.Map(p)["Path"] == "/policy" })
		}
		// A definition may follow a change of the API's settings or, in a later attempt, of any part.
		precedes := kind == Definition && (s.kind == RestAPI || s.operation.DisableRollback)
		if serviceOf(kind) != of || !changes && !precedes {
			continue
		}
		key := values{}
		for _, member := range settings[kind].key {
			key[member] = known[plainName(member)]
		}
		if !slices.Contains(slices.Collect(maps.Values(key)), nil) {
			all = append(all, &Undo{Setting: kind, Key: tree.String(key), LogicalId: s.id, Dormant: !changes})
		}
	}
	return all
}

// remember notes the settings that a call is about to change, for the step and for its operation.
func (s *Step) remember(operation string, in values) (err error) {
	for _, u := range s.touches(operation, in) {
		name := u.GetSetting() + u.GetKey()
		first := s.touched[name] == nil && (!u.GetDormant() || s.kind == RestAPI)
		if s.operation.Remember != nil {
			u.Value, err = s.operation.Remember(u, first)
		} else if first {
			u.Value, _, err = s.client.Value(s.ctx, u)
		}
		if err != nil {
			return err
		}
		if first {
			u.Dormant, s.touched[name] = false, u
		}
	}
	return nil
}

// takeBack gives back what a step has taken that has failed and undone itself, since no rollback may follow.
func (s *Step) takeBack() {
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(s.touched))) { // a stage before its plans
		_, _ = s.client.PutBack(s.ctx, s.touched[name]) // the failure of the step is what counts
	}
}

// Value returns that of a setting, if it has one. It needs no permission of the caller, who doesn't see it. exists is
// false if what would have it doesn't, or if the key is one that the service refuses.
func (c *Client) Value(ctx context.Context, u *Undo) (value []byte, exists bool, err error) {
	caller := service.CallerOf(ctx)
	s := c.at(envelope.As(ctx, map[string]string{envelope.Account: caller.Account, envelope.Region: caller.Region}), u)
	switch value := settings[u.GetSetting()].read(s); {
	case s.err == nil:
		return []byte(value), true, nil
	case IsUnavailable(s.err), apierr.FromGRPC(s.err).Kind == apierr.KindInternal:
		return nil, false, s.err
	}
	return nil, false, nil
}

// PutBack gives a setting its former value, unless what had it is gone. If the setting is named like a type, the
// resource that has the properties of its key may get another physical id.
func (c *Client) PutBack(ctx context.Context, u *Undo) (physical string, err error) {
	if len(u.GetValue()) == 0 || u.GetDormant() {
		return "", nil
	}
	now, exists, err := c.Value(ctx, u)
	if !exists || bytes.Equal(now, u.GetValue()) {
		return "", err
	}
	s := c.at(ctx, u)
	if settings[u.GetSetting()].write(s, string(u.GetValue()), string(now)); IsNotFound(s.err) {
		return "", nil
	}
	return s.physical, s.err
}

// at prepares the calls for a setting. They need not be repeatable: PutBack compares first.
func (c *Client) at(ctx context.Context, u *Undo) *Step {
	return &Step{client: c, ctx: ctx, operation: Operation{ID: c.UUID()}, kind: u.GetSetting(), values: tree.Decode(u.GetKey())}
}
