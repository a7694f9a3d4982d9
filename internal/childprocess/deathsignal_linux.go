package childprocess

import (
	"os/exec"
	"syscall"
)

// terminateWithParent makes the kernel send SIGTERM to a program if this process dies, which lets the program stop its
// own children.
func terminateWithParent(cmd *exec.Cmd) { cmd.SysProcAttr.Pdeathsig = syscall.SIGTERM }
