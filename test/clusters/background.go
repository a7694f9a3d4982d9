package clusters

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// backgroundTimeout limits how long a Background command may take to become ready, and to stop.
const backgroundTimeout = 2 * time.Minute

// Background is a running command that writes a ready file, such as `postern dev` or `postern function serve`.
type Background struct {
	*exec.Cmd
	// exited is closed when the process has exited. err and output may be read only after that.
	exited chan struct{}
	err    error
	output strings.Builder
}

// Launch starts a command with a --ready-file in dir, waits for that file, and decodes it into ready, which may be nil.
// Unless the command has its own Stderr, errors include its output. After an error, the process has exited.
func Launch(ctx context.Context, cmd *exec.Cmd, dir string, ready any) (*Background, error) {
	b := &Background{Cmd: cmd, exited: make(chan struct{})}
	file := filepath.Join(dir, "ready.json")
	cmd.Args = append(cmd.Args, "--ready-file", file)
	if cmd.Stderr == nil {
		cmd.Stdout = &b.output
		cmd.Stderr = &b.output
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		b.err = cmd.Wait()
		close(b.exited)
	}()
	text, err := b.awaitFile(ctx, file)
	if err == nil && ready != nil {
		err = json.Unmarshal(text, ready)
	}
	if err != nil {
		err = errors.Join(err, b.Stop())
		return nil, fmt.Errorf("%s is not ready: %w\n%s", cmd, err, &b.output)
	}
	return b, nil
}

func (b *Background) awaitFile(ctx context.Context, file string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, backgroundTimeout)
	defer cancel()
	for {
		if text, err := os.ReadFile(file); err == nil {
			return text, nil
		}
		select {
		case <-b.exited:
			return nil, errors.New("the process has exited")
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(time.Millisecond): // Benchmarks measure this wait.
		}
	}
}

// Stop asks the process to exit, and kills it if it does not. It returns the error of the exit, and may be called again.
func (b *Background) Stop() error {
	// Both signals fail if the process has exited already.
	_ = b.Process.Signal(syscall.SIGTERM)
	kill := time.AfterFunc(backgroundTimeout, func() { _ = b.Process.Kill() })
	defer kill.Stop()
	<-b.exited
	return b.err
}

// StopAfter stops the process at the end of a test, which fails unless the process exits cleanly.
func (b *Background) StopAfter(t testing.TB) {
	t.Cleanup(func() {
		if err := b.Stop(); err != nil {
			t.Errorf("%s: %v", b.Cmd, err)
		}
		if t.Failed() {
			t.Logf("the output of %s:\n%s", b.Cmd, &b.output)
		}
	})
}

// Serve is like Launch, for a command that runs until the test ends.
func Serve(t testing.TB, cmd *exec.Cmd, ready any) *Background {
	t.Helper()
	b, err := Launch(t.Context(), cmd, t.TempDir(), ready)
	if err != nil {
		t.Fatal(err)
	}
	b.StopAfter(t)
	return b
}
