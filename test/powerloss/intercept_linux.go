package powerloss

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/posternhq/postern/test/optional"
)

// InterceptSyncs runs work, and calls onSync in place of each fsync and fdatasync system call that work makes, also
// inside libraries. It does not see the calls of other goroutines. It skips the test if the kernel
// does not offer seccomp_unotify(2).
func InterceptSyncs(t testing.TB, work func() error, onSync func(path string)) error {
	listeners := make(chan int)
	result := make(chan error, 1)
	go func() {
		// The filter applies to this thread alone. The thread stays locked, so it ends with the goroutine.
		runtime.LockOSThread()
		listener, err := installFilter()
		if err != nil {
			result <- fmt.Errorf("install a seccomp filter: %w", err)
			return
		}
		listeners <- listener
		result <- work()
	}()
	var listener int
	select {
	case err := <-result:
		optional.Missing(t, err.Error())
	case listener = <-listeners:
	}
	defer unix.Close(listener)
	for len(result) == 0 {
		// A signal to either thread interrupts a call, which the kernel then repeats.
		if err := serveSync(listener, onSync); err != nil && err != unix.EINTR && err != unix.ENOENT {
			return fmt.Errorf("intercept a sync: %w", err)
		}
	}
	return <-result
}

// installFilter returns a file descriptor that receives the syncs of the calling thread.
func installFilter() (int, error) {
	filter := []unix.SockFilter{
		// Load the number of the system call.
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	listener, _, errno := unix.Syscall(unix.SYS_SECCOMP,
		unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return int(listener), nil
}

// notification is the kernel's struct seccomp_notif.
type notification struct {
	id   uint64
	_    [24]byte
	args [6]uint64
}

// success is the kernel's struct seccomp_notif_resp for a call that returns 0.
type success struct {
	id uint64
	_  [16]byte
}

// serveSync waits briefly for one sync, and responds to it.
func serveSync(listener int, onSync func(path string)) error {
	const timeoutMillis = 10
	ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
	if _, err := unix.Poll(ready, timeoutMillis); err != nil || ready[0].Revents&unix.POLLIN == 0 {
		return err
	}
	var call notification
	if err := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)); err != nil {
		return err
	}
	path, err := os.Readlink(fmt.Sprint("/proc/self/fd/", call.args[0]))
	if err != nil {
		return err
	}
	onSync(path)
	return ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&success{id: call.id}))
}

func ioctl(fd int, request uintptr, argument unsafe.Pointer) error {
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(argument)); errno != 0 {
		return errno
	}
	return nil
}
