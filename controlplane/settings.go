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

	"github.com/posternhq/postern/internal/file/durable"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// commitSettings commits the settings that were given at start, through whichever node leads. It
// leaves out those with which this node was started before: whatever the cluster has in their place
// is newer. So does a node that joins a cluster.
func (s *Server) commitSettings(ctx context.Context) error {
	given := s.cfg.Settings
	if given == nil {
		given = &adminv1.Settings{}
	}
	file := filepath.Join(s.cfg.Dir, "settings.json")
	before, err := readSettings(file)
	if errors.Is(err, fs.ErrNotExist) {
		if err = nil; len(s.cfg.Join) > 0 {
			before = given
		}
	}
	if err != nil {
		return err
	}
	if !proto.Equal(given, &adminv1.Settings{}) {
		var now *adminv1.Settings
		err := retry(ctx, func() error {
			answer, err := adminv1.NewAdminClient(s.rpc.Conn()).UpdateSettings(s.as(ctx), &adminv1.UpdateSettingsRequest{Settings: since(before, given)})
			now = answer.GetSettings()
			return err
		})
		if err != nil {
			return fmt.Errorf("settings: %w", err)
		}
		if ctx.Err() != nil {
			return nil
		}
		if kept := differences(given, now); len(kept) > 0 {
			s.cfg.Logger.Warn("the cluster keeps its settings, which were changed after this node was first started with others: `postern admin settings` changes them", "node", s.cfg.ID, "settings", strings.Join(kept, "; "))
		}
	}
	s.configured.Store(true)
	text, err := protojson.Marshal(given)
	if err == nil {
		err = durable.WriteFile(durable.Host{}, file, text)
	}
	if err != nil { // a full disk, say: the next start commits them again
		s.cfg.Logger.Warn("can't remember the settings of this start", "node", s.cfg.ID, "error", err)
	}
	return nil
}

// since returns the settings that are not as before.
func since(before, given *adminv1.Settings) *adminv1.Settings {
	changed := proto.CloneOf(given)
	given.ProtoReflect().Range(func(name protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if before.ProtoReflect().Has(name) && value.Equal(before.ProtoReflect().Get(name)) {
			changed.ProtoReflect().Clear(name)
		}
		return true
	})
	if changed.CustomDnsProfile != nil {
		changed.DnsProfile = given.DnsProfile // they belong together
	}
	return changed
}

// differences says which settings of the cluster are not those that were given.
func differences(given, now *adminv1.Settings) (list []string) {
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
