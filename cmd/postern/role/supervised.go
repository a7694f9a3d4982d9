package role

import (
	"context"
	"io"
	"os"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/pki"
)

// supervisedFlags are hidden flags that only the supervisor process of `postern cluster` passes, to the
// nodes, edges and DNS servers that it starts.
type supervisedFlags struct {
	Supervised bool `hidden:"" help:"Exit immediately when standard input is closed, which means that the parent process has died."`
}

// underSupervisor lets the supervisor replace the certificate at any time. It also kills this process when
// the supervisor dies, so that no orphan keeps running.
func (f *supervisedFlags) underSupervisor(g *cli.Globals, identity *pki.Identity) {
	if !f.Supervised {
		return
	}
	identity.Volatile()
	go func() {
		_, _ = io.Copy(io.Discard, g.Stdin)
		if self, err := os.FindProcess(os.Getpid()); err == nil {
			_ = self.Kill()
		}
	}()
}

// supervisor gives a cluster member access to the supervisor of the cluster in a directory.
type supervisor struct{ dir string }

// Call implements console.Supervisor.
func (s supervisor) Call(ctx context.Context, method, path string, in, out any) error {
	client, err := processes.Find(s.dir)
	if err != nil {
		return err
	}
	return client.Call(ctx, method, path, in, out)
}

// Dir implements console.Supervisor.
func (s supervisor) Dir() string { return s.dir }

// DirFlag implements console.Supervisor.
func (s supervisor) DirFlag() string { return processes.DirFlag(s.dir) }

// proxy returns the address of the proxy into VPCs.
func (s supervisor) proxy() string {
	_, state, err := processes.Load(s.dir)
	if err != nil {
		return ""
	}
	return state.Addresses.Proxy
}
