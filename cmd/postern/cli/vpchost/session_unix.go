//go:build unix

package vpchost

import "syscall"

// ownSession makes a new process independent of this one's terminal.
func ownSession() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
