//go:build !unix

package fairshare

// SystemFileLimit reports that this system has no limit on open files.
func SystemFileLimit() (files uint64, known bool) { return 0, false }
