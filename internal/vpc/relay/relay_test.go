package relay

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// A download continues even though its client sends nothing. A connection on which neither side sends
// anything is closed.
func TestIdle(t *testing.T) {
	const idleTime = 15 * time.Minute
	synctest.Test(t, func(t *testing.T) {
		client, in := net.Pipe()
		server, out := net.Pipe()
		go Both(in, in, out, idleTime)
		go func() { _, _ = io.Copy(io.Discard, client) }()
		for range 10 {
			time.Sleep(idleTime - time.Minute)
			if _, err := server.Write([]byte("x")); err != nil {
				t.Fatalf("closed while data was flowing: %v", err)
			}
		}
		began := time.Now()
		if _, err := server.Read(make([]byte, 1)); err == nil || time.Since(began) != idleTime {
			t.Errorf("closed after %v with %v, want %v", time.Since(began), err, idleTime)
		}
	})
}
