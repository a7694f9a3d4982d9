package vpcclient

import (
	"errors"

	"golang.org/x/sys/windows"
)

// isRefused compares with the error of Windows itself: syscall.ECONNREFUSED is never returned there.
func isRefused(err error) bool { return errors.Is(err, windows.WSAECONNREFUSED) }
