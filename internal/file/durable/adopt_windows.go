package durable

// Adopt does nothing: on Windows, files inherit the permissions of their folder.
func Adopt(string) error { return nil }
