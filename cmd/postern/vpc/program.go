package vpc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/childprocess"
	"github.com/posternhq/postern/internal/vpc/intercept"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

// program is the user's child process that `vpc exec` runs inside a VPC.
type program struct {
	run *exec.Cmd
	// trust has the files and variables that make the program trust the cluster's CA.
	trust *vpcclient.Trust
	// calls handles the program's intercepted system calls. It is nil if the program uses a proxy.
	calls *intercept.Supervisor
	// refused is the reason why interception failed. It is nil if the user asked for the proxy.
	refused error
}

// start starts the program with its connections intercepted. Where the kernel refuses,
// the error is an intercept.Unavailable.
func (p *program) start(connections intercept.Config) (err error) {
	p.calls, err = intercept.Start(connections, func() error {
		p.run.Env = append(p.trust.Environment(p.run.Env, ""), vpcclient.ResolverVariable(p.run.Env))
		return p.run.Start()
	})
	return err
}

// startWithProxy starts the program with environment variables that point it to the proxy at address.
func (p *program) startWithProxy(address string) error {
	p.run.Env = p.trust.Environment(p.run.Env, address)
	return childprocess.Start(p.run)
}

// wait serves the program's connections until it ends, and returns the result of exec.Cmd.Wait.
func (p *program) wait() error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	served := make(chan error, 1)
	go func() {
		if p.calls == nil {
			served <- nil
			return
		}
		served <- p.calls.Run(ctx)
	}()
	err := p.run.Wait()
	stop()
	if serveErr := <-served; serveErr != nil {
		return serveErr
	}
	if p.calls != nil {
		if err := p.calls.Close(passCalls); err != nil {
			return err
		}
	}
	return err
}

// startFailure returns the exit code that shells use for the given error from starting a program.
func startFailure(err error) cli.ExitCode {
	_, unknown := errors.AsType[*exec.Error](err)
	_, refused := errors.AsType[*fs.PathError](err)
	switch {
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return 127
	case unknown, refused:
		return 126
	}
	return cli.ExitCouldNot
}

// PassWord is the name of the hidden command that the helper process of passCalls runs.
const PassWord = "__pass"

// passCalls starts a helper process that lets the program's remaining children, such as a build daemon,
// keep connecting. The helper exits when they do.
func passCalls(calls *os.File) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("serve the program's remaining child processes: %w", err)
	}
	pass := exec.Command(self, PassWord)
	// The first extra file becomes descriptor 3.
	pass.ExtraFiles = []*os.File{calls}
	pass.Dir = "/"
	pass.SysProcAttr = ownSession()
	if err := pass.Start(); err != nil {
		return fmt.Errorf("serve the program's remaining child processes: %w", err)
	}
	return nil
}
