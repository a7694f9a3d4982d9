//go:build !unix

package childprocess

import (
	"fmt"
	"os/exec"
	"runtime"
)

// UseOwnProcessGroup does nothing on this system.
func UseOwnProcessGroup(*exec.Cmd) {}

// KillMarked does nothing on this system.
func KillMarked(string) {}

// Signal sends a signal to the command, but not to its descendants.
func (f *Family) Signal(s Signal) error {
	if s != Kill {
		return fmt.Errorf("%s can't %s programs", runtime.GOOS, s)
	}
	return f.cmd.Process.Kill()
}
