//go:build unix

package processes

import "syscall"

// apart returns process attributes that detach a child from this process and its terminal.
func apart() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
