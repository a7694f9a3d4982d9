package function

import (
	"context"
	"os"
	"sync/atomic"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/aws/clientenv"
)

// handlerEnvironment is the environment of a named handler, which may start before the cluster. Until the cluster has said which
// access keys it knows, the handler gets none of the user's.
type handlerEnvironment struct {
	client  *cli.Client
	current atomic.Pointer[clientenv.Environment]
	// isFinal is true once the cluster has responded. Calls of refresh must not overlap.
	isFinal bool
}

// refresh builds the environment, unless it is final.
func (h *handlerEnvironment) refresh(ctx context.Context) (hasChanged bool, err error) {
	if h.isFinal {
		return false, nil
	}
	env, err := h.client.ProgramEnvironment(ctx)
	h.isFinal = err == nil
	if !h.isFinal {
		if env, err = clientenv.New(os.Environ(), clientenv.Cluster{URLs: h.client.API, CAFile: h.client.CAFile}); err != nil {
			return false, err
		}
	}
	if old := h.current.Swap(env); old != nil {
		return true, old.Close()
	}
	return true, nil
}

func (h *handlerEnvironment) variables() []string { return h.current.Load().Variables.List() }

func (h *handlerEnvironment) close() {
	// A later command removes a directory that remains.
	_ = h.current.Load().Close()
}
