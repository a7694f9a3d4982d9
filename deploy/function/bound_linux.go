package function

import "syscall"

// bound makes the kernel kill the child process if this process dies.
func bound() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
