package vpcclient

import (
	"errors"

	"golang.org/x/sys/windows"
)

// isRefused reports whether a connection was refused. It checks the Winsock error, because Windows never
// returns syscall.ECONNREFUSED.
func isRefused(err error) bool { return errors.Is(err, windows.WSAECONNREFUSED) }
