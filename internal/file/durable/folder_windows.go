// Package durable makes changes of folders survive a crash.
package durable

// SyncFolder does nothing: Windows has no such request, and NTFS keeps changes of folders in a log of its own.
func SyncFolder(string) error { return nil }
