package controlplane

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/file/durable"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// configure commits what the start has asked for. The settings come first, because only an empty state shows that a cluster is new.
func (s *Server) configure(ctx context.Context) error {
	if err := s.commitSettings(ctx); err != nil {
		return err
	}
	return errors.Join(s.createFirstAccount(ctx), s.replaceRootKeys(ctx))
}

// commitSettings commits the settings that were given at startup, through the leader. It skips each setting
// that is unchanged since this node's previous start, because the cluster's value may be newer. A node that
// is joining a cluster skips all settings.
func (s *Server) commitSettings(ctx context.Context) error {
	if s.node.WaitStarted(ctx) != nil {
		// The node's Run reports why it did not start.
		return nil
	}
	given := s.cfg.Settings
	if given == nil {
		given = &adminv1.Settings{}
	}
	file := filepath.Join(s.cfg.Dir, "settings.json")
	before, err := readSettings(file)
	if errors.Is(err, fs.ErrNotExist) {
		if err = nil; len(s.cfg.Join) > 0 && !s.node.IsFounder() {
			before = given
		}
	}
	if err != nil {
		return err
	}
	if s.cfg.StrictIfNew && given.Strict == nil && s.node.IsFounder() {
		if err := retry(ctx, func() error { return s.makeNewClusterStrict(ctx) }); err != nil {
			return fmt.Errorf("settings: %w", err)
		}
	}
	if !proto.Equal(given, &adminv1.Settings{}) {
		var now *adminv1.Settings
		err := retry(ctx, func() error {
			request := &adminv1.UpdateSettingsRequest{Settings: changedSettings(before, given)}
			answer, err := adminv1.NewAdminClient(s.rpc.Conn()).UpdateSettings(s.withClusterRole(ctx), request)
			now = answer.GetSettings()
			return err
		})
		if err != nil {
			return fmt.Errorf("settings: %w", err)
		}
		if ctx.Err() != nil {
			return nil
		}
		if kept := describeSettingDifferences(given, now); len(kept) > 0 {
			s.cfg.Logger.Warn("the cluster keeps its settings, which differ from this node's startup settings: "+
				"change them with `postern admin settings`", "node", s.cfg.ID, "settings", strings.Join(kept, "; "))
		}
	}
	s.configured.Store(true)
	text, err := protojson.Marshal(given)
	if err == nil {
		err = durable.WriteFile(durable.Host{}, file, text)
	}
	// If saving fails, for example on a full disk, the next start commits the settings again.
	if err != nil {
		s.cfg.Logger.Warn("can't remember the settings of this start", "node", s.cfg.ID, "error", err)
	}
	return nil
}

// makeNewClusterStrict turns strict mode on if the cluster is new. A stored cluster that has never recorded its settings
// stays lenient, so that an upgrade breaks no traffic.
func (s *Server) makeNewClusterStrict(ctx context.Context) error {
	if s.node.StaleView().Get(state.SettingsKey()) != nil || s.hadData && !isEmpty(s.node.StaleView()) {
		// An ordinary restart need not wait for a leader.
		return nil
	}
	v, err := s.newProposer().ReadView(ctx)
	// A node also has data if its first start ended before the cluster had a leader.
	if err != nil || v.Get(state.SettingsKey()) != nil || s.hadData && !isEmpty(v) {
		return err
	}
	request := &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Strict: new(true)}}
	_, err = adminv1.NewAdminClient(s.rpc.Conn()).UpdateSettings(s.withClusterRole(ctx), request)
	return err
}

func isEmpty(v *state.View) bool {
	for range v.Records() {
		return false
	}
	return true
}

// changedSettings returns the settings in given that differ from before.
func changedSettings(before, given *adminv1.Settings) *adminv1.Settings {
	changed := proto.CloneOf(given)
	given.ProtoReflect().Range(func(name protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if before.ProtoReflect().Has(name) && value.Equal(before.ProtoReflect().Get(name)) {
			changed.ProtoReflect().Clear(name)
		}
		return true
	})
	if changed.CustomDnsProfile != nil {
		// A custom DNS profile and the setting that names the profile must be committed together, so
		// include both.
		changed.DnsProfile = given.DnsProfile
	}
	return changed
}

// describeSettingDifferences describes each of the cluster's current settings that differs from the given one.
func describeSettingDifferences(given, now *adminv1.Settings) (list []string) {
	given.ProtoReflect().Range(func(name protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if has := now.ProtoReflect().Get(name); name.Kind() != protoreflect.MessageKind && !value.Equal(has) {
			list = append(list, fmt.Sprintf("%s is %v, not %v", strings.ReplaceAll(string(name.Name()), "_", "-"), has, value))
		}
		return true
	})
	slices.Sort(list)
	return list
}

// readSettings returns the settings with which the node was started the last time.
func readSettings(file string) (*adminv1.Settings, error) {
	before := &adminv1.Settings{}
	text, err := os.ReadFile(file)
	if err != nil {
		return before, err
	}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(text, before); err != nil {
		return before, fmt.Errorf("%s is damaged: delete it, and the node commits its settings again: %w", file, err)
	}
	return before, nil
}
