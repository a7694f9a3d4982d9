package cli

import (
	"context"
	"reflect"
	"time"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/internal/watchdog"
)

// applyTimeLimit limits the command's calls to a cluster by the flag that has the tag limit, if that flag has a value.
func applyTimeLimit(ctx context.Context, command *kong.Node) {
	for _, flag := range command.Flags {
		if value := reflect.Indirect(flag.Target); flag.Tag.Has("limit") && value.IsValid() {
			watchdog.SetLimit(ctx, time.Duration(value.Int()))
		}
	}
}
