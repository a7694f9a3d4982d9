//go:build !unix

package netx

import (
	"io/fs"
	"os"
	"path/filepath"
)

// userFolder returns the directory for this user's sockets. It is in the temporary directory, which on
// Windows belongs to the user alone.
func userFolder() *folder { return &folder{path: filepath.Join(os.TempDir(), "postern-sockets")} }

func ownedByUser(fs.FileInfo) bool { return true }
