//go:build unix

package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/posternhq/postern/test/poll"
)

// TestOneRequestToStop checks that two signals in quick succession, as from timeout(1),
// request one graceful stop, and that a later one ends the process at once.
func TestOneRequestToStop(t *testing.T) {
	for range 20 {
		p := startStoppable(t)
		began := time.Now()
		p.signal(t, syscall.SIGTERM)
		p.says(t, "stopping")
		p.signal(t, syscall.SIGTERM)
		// On a busy machine, the second signal may arrive too late to be grouped with the first, and then
		// correctly ends the process.
		inTime := time.Since(began) < oneRequest
		_, _ = io.WriteString(p.in, "are you there?\n") // it may have ended
		answer, err := p.out.ReadString('\n')
		if err != nil && !inTime {
			continue
		}
		if answer != "here\n" {
			t.Fatalf("after the second signal: %q, %v, want the process to go on", answer, err)
		}
		ended := make(chan error, 1)
		go func() { ended <- p.run.Wait() }()
		poll.Until(t, "a later signal ends the process", func() bool {
			_ = p.run.Process.Signal(syscall.SIGTERM) // it may have ended
			return len(ended) > 0
		})
		if err := <-ended; err == nil || err.Error() != "signal: terminated" {
			t.Errorf("the process ended with %v, want a signal to end it", err)
		}
		return
	}
	t.Skip("skipped: the machine is too busy for two signals in quick succession")
}

// Closing the terminal requests a graceful stop, unless the process was started with nohup.
func TestTerminalCloses(t *testing.T) {
	// Catch the signal here, so that child processes do not ignore it even if these tests run under nohup.
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGHUP)
	defer signal.Stop(caught)
	p := startStoppable(t)
	p.signal(t, syscall.SIGHUP)
	p.says(t, "stopping")

	signal.Ignore(syscall.SIGHUP)
	defer signal.Reset(syscall.SIGHUP)
	if all := requests(); slices.Contains(all, os.Signal(syscall.SIGHUP)) {
		t.Errorf("%v, though it is ignored", all)
	}
}

// TestMain lets a test run this binary as stoppable.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"stoppable": beStoppable})
}

// beStoppable reports when it is ready for a signal and when it has received one. After that, it responds
// to each line of its input.
func beStoppable() {
	ctx := UntilSignal(context.Background())
	fmt.Println("started")
	<-ctx.Done()
	fmt.Println("stopping")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println("here")
	}
}

// stoppable is a separate process, because an uncaught signal would end the tests.
type stoppable struct {
	run *exec.Cmd
	in  io.Writer
	out *bufio.Reader
}

func startStoppable(t *testing.T) *stoppable {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	run := &exec.Cmd{Path: self, Args: []string{"stoppable"}}
	run.Stderr = os.Stderr
	in, err := run.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := run.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = in.Close(); _ = run.Wait() })
	p := &stoppable{run: run, in: in, out: bufio.NewReader(out)}
	p.says(t, "started")
	return p
}

func (p *stoppable) says(t *testing.T, want string) {
	t.Helper()
	if line, err := p.out.ReadString('\n'); line != want+"\n" {
		t.Fatalf("the process says %q, %v, want %q", line, err, want)
	}
}

func (p *stoppable) signal(t *testing.T, s os.Signal) {
	t.Helper()
	if err := p.run.Process.Signal(s); err != nil {
		t.Fatal(err)
	}
}
