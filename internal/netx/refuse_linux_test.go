package netx

import "testing"

// Only Linux can refuse new connections to a TCP listener while keeping the queued connections.
func TestRefuse(t *testing.T) { closeUnderLoad(t, host{}, "127.0.0.1:0") }
