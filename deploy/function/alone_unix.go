//go:build unix

package function

import (
	"os/exec"
	"syscall"
)

// alone puts a process into its own process group, and kills the whole group when the command is canceled.
func alone(cmd *exec.Cmd) {
	cmd.SysProcAttr = bound()
	cmd.SysProcAttr.Setpgid = true
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
