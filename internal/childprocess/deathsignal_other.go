//go:build !linux

package childprocess

import "os/exec"

func terminateWithParent(*exec.Cmd) {}
