//go:build !linux

package runner

import "os/exec"

func bound(*exec.Cmd) {}
