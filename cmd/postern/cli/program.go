package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// RunProgram runs a program with the input and output of a command, until it ends, and
// returns its exit code as an error.
func RunProgram(g *Globals, command, environment []string) error {
	run := exec.Command(command[0], command[1:]...)
	run.Env = environment
	run.Stdin = g.Stdin
	run.Stdout = g.Stdout
	run.Stderr = g.Stderr
	return RunCommand(run)
}

// RunCommand runs a prepared program until it ends, and forwards signals to it meanwhile. It returns the
// program's exit code as an error.
func RunCommand(run *exec.Cmd) error { return RunCommandWith(run, (*exec.Cmd).Start) }

// RunCommandWith is like RunCommand, but lets a function start the program.
func RunCommandWith(run *exec.Cmd, start func(*exec.Cmd) error) error {
	signals := CatchSignals()
	defer signal.Stop(signals)
	if err := start(run); err != nil {
		return err
	}
	go Forward(signals, run.Process)
	return ExitOf(run, run.Wait())
}

// ExitOf converts the error from Wait to the program's exit code, as an ExitCode error.
func ExitOf(run *exec.Cmd, err error) error {
	exit, ended := errors.AsType[*exec.ExitError](err)
	switch {
	case err == nil:
		return nil
	case !ended:
		return fmt.Errorf("run %s: %w", run.Path, err)
	}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		// Report death by a signal as 128 plus the signal's number, as shells do.
		return ExitCode(128 + int(status.Signal()))
	}
	return ExitCode(exit.ExitCode())
}

// CatchSignals catches the signals that this process should forward to the program.
func CatchSignals() chan os.Signal {
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, append(requests(), syscall.SIGQUIT)...)
	return signals
}

// Forward sends signals to a process.
func Forward(signals <-chan os.Signal, to *os.Process) {
	for s := range signals {
		// Forward only signals that the program has not received already. A terminal sends signals such as
		// SIGINT to every foreground process, including the program, but never sends SIGTERM.
		if s == syscall.SIGTERM || !inForeground() {
			// The program may have exited already.
			_ = to.Signal(s)
		}
	}
}
