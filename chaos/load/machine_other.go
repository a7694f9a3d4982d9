//go:build !linux

package load

import (
	"context"

	"github.com/posternhq/postern/chaos/history"
)

func machine(context.Context, *history.Recorder) {}
