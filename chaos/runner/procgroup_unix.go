//go:build unix

package runner

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// useOwnProcessGroup puts a program into its own process group, and kills the whole group when the command is canceled.
func useOwnProcessGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

var signals = map[string]syscall.Signal{
	"end":    syscall.SIGTERM,
	"kill":   syscall.SIGKILL,
	"pause":  syscall.SIGSTOP,
	"resume": syscall.SIGCONT,
}

// signal sends the signal for an operation to the program's process group, and to its descendants in other groups.
func (p *program) signal(operation string) error {
	for _, pid := range processesWithVariable(p.marker) {
		if group, err := syscall.Getpgid(pid); err == nil && group != p.cmd.Process.Pid {
			// The process may have exited in the meantime.
			_ = syscall.Kill(pid, signals[operation])
		}
	}
	return syscall.Kill(-p.cmd.Process.Pid, signals[operation])
}

// processesWithVariable returns the processes that were started with an entry in their environment. It finds none on a
// system without Linux's /proc.
func processesWithVariable(entry string) []int {
	files, _ := filepath.Glob("/proc/[0-9]*/environ")
	var pids []int
	for _, file := range files {
		// The environment of another user's process cannot be read.
		environment, _ := os.ReadFile(file)
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if err == nil && slices.Contains(strings.Split(string(environment), "\x00"), entry) {
			pids = append(pids, pid)
		}
	}
	return pids
}
