//go:build !unix

package vpchost

import "syscall"

func ownSession() *syscall.SysProcAttr { return nil }
