package runner

import (
	"os/exec"
	"syscall"
)

// bound makes the system end a program even if this process is killed. It can end what it
// has started, then.
func bound(cmd *exec.Cmd) { cmd.SysProcAttr.Pdeathsig = syscall.SIGTERM }
