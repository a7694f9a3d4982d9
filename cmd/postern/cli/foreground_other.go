//go:build !unix

package cli

// inForeground always returns true on this system, because the console sends Ctrl-C to all of its
// processes.
func inForeground() bool { return true }
