//go:build !linux

package vpcserver

// Descendants returns ErrPorts: only Linux is supported.
func Descendants() (func() (Listening, error), error) { return nil, ErrPorts }
