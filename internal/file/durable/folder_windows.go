// Package durable makes changes to files and directories survive a crash.
package durable

// SyncFolder does nothing. Windows cannot sync a directory, and NTFS journals directory changes itself.
func SyncFolder(string) error { return nil }
