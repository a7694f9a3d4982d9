package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type settingsCmd struct {
	cli.Client
	cli.Settings `group:"settings"`
	Addresses    *string `group:"settings" help:"Addresses that edges and DNS servers use: loopback, or as-is for those of your network." placeholder:"loopback|as-is"`
}

func (settingsCmd) Help() string {
	return `Shows the settings of the cluster, or changes the settings that you pass as flags. Changes apply immediately on all
nodes, edges and DNS servers, and persist when nodes are restarted with other flags.

Examples:
  postern admin settings
  postern admin settings --dns-profile aws --deny-detail classic
  postern admin settings -o json | jq -r .dns_profile`
}

func (c *settingsCmd) Run(ctx context.Context, g *cli.Globals) error {
	given, err := c.Record()
	if err != nil {
		return err
	}
	given.Addresses = c.Addresses
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	var now *adminv1.Settings
	if proto.Equal(given, &adminv1.Settings{}) {
		answer, err := client.GetSettings(ctx, &adminv1.GetSettingsRequest{})
		if err != nil {
			return err
		}
		now = answer.GetSettings()
	} else {
		answer, err := client.UpdateSettings(ctx, &adminv1.UpdateSettingsRequest{Settings: given})
		if err != nil {
			return err
		}
		now = answer.GetSettings()
	}
	all := settingsOf(now)
	if g.Output == "json" {
		cli.JSON(g.Stdout, all)
		return nil
	}
	rows := [][]string{{"SETTING", "VALUE"}}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		flag := strings.ReplaceAll(name, "_", "-")
		if entries, several := all[name].(map[string]string); several {
			for _, key := range slices.Sorted(maps.Keys(entries)) {
				rows = append(rows, []string{strings.TrimSuffix(flag, "s"), key + "=" + entries[key]})
			}
			continue
		}
		rows = append(rows, []string{flag, fmt.Sprint(all[name])})
	}
	cli.Table(g.Stdout, rows)
	return nil
}

// settingsOf returns the settings by name. A custom DNS profile is represented only by its name.
func settingsOf(s *adminv1.Settings) map[string]any {
	all := map[string]any{}
	fields := s.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		value := s.ProtoReflect().Get(field)
		switch {
		case field.IsMap():
			entries := map[string]string{}
			value.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
				entries[key.String()] = value.String()
				return true
			})
			all[string(field.Name())] = entries
		case field.Kind() != protoreflect.MessageKind:
			all[string(field.Name())] = value.Interface()
		}
	}
	return all
}
