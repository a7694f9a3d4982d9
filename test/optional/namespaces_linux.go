package optional

import (
	"fmt"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// Namespaces skips the test if this process cannot create network and mount namespaces. It checks by trying, because
// even root cannot create them in an ordinary container.
func Namespaces(t testing.TB) {
	t.Helper()
	if err := CanUnshare(); err != nil {
		Missing(t, err.Error())
	}
}

// CanUnshare returns an error if this process cannot create network and mount namespaces.
func CanUnshare() error {
	tried := make(chan error)
	go func() {
		// Never unlock the thread, so that the thread and its namespaces are destroyed with the goroutine.
		runtime.LockOSThread()
		tried <- unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWNS)
	}()
	if err := <-tried; err != nil {
		return fmt.Errorf("this user can't make network namespaces: %w", err)
	}
	return nil
}
