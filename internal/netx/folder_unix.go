//go:build unix

package netx

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// userFolder returns the directory for this user's sockets. It is in /tmp rather than $TMPDIR, because a
// socket's path is limited to 104 bytes on macOS, and all of the user's programs must find it. On Linux
// each network namespace has its own directory, just as it has its own loopback.
func userFolder() *folder {
	path := fmt.Sprintf("/tmp/postern-sockets-%d", os.Getuid())
	if namespace, err := os.Readlink("/proc/self/ns/net"); err == nil {
		path += "-" + strings.Trim(strings.TrimPrefix(namespace, "net:"), "[]")
	}
	return &folder{path: path}
}

func ownedByUser(info fs.FileInfo) bool {
	s, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(s.Uid) == os.Getuid()
}
