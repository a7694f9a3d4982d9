//go:build !linux

package intercept

import (
	"context"
	"errors"
	"os"
)

// Supervisor exists on Linux only.
type Supervisor struct{}

// Start returns an Unavailable error.
func Start(Config, func() error) (*Supervisor, error) {
	return nil, &Unavailable{errors.New("connections can be intercepted only on Linux")}
}

// Run does nothing.
func (*Supervisor) Run(context.Context) error { return nil }

// Close does nothing.
func (*Supervisor) Close(func(*os.File) error) error { return nil }

// Pass does nothing.
func Pass(*os.File) error { return nil }
