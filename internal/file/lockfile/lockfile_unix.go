//go:build unix

package lockfile

import (
	"os"

	"golang.org/x/sys/unix"
)

const errHeld = unix.EWOULDBLOCK

type lockMode int

const (
	shared    lockMode = unix.LOCK_SH
	exclusive lockMode = unix.LOCK_EX
)

func lock(f *os.File, mode lockMode) error { return unix.Flock(int(f.Fd()), int(mode)|unix.LOCK_NB) }
