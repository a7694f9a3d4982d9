//go:build unix

package runner

import (
	"os/exec"
	"syscall"
)

// alone puts a program into a process group of its own, and kills the whole group when
// the program has to end.
func alone(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

var signals = map[string]syscall.Signal{"end": syscall.SIGTERM, "kill": syscall.SIGKILL, "pause": syscall.SIGSTOP, "resume": syscall.SIGCONT}

// signal does something to the program, and to all that it has started.
func (p *program) signal(operation string) error {
	return syscall.Kill(-p.cmd.Process.Pid, signals[operation])
}
