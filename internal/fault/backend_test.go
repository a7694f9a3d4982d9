package fault

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// Only the first requests have their connections refused, and open connections break.
func TestFirstRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSet("edge1")
		open, _ := pair(t, s)
		n := Network(pipes{servers: make(chan net.Conn, 100)}, s)
		s.Put(must(t, "backend n2:1 refuse first 2")...)
		if _, err := open.Write([]byte("x")); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("an open connection: %v", err)
		}
		for i, refused := range []bool{true, true, false, false} {
			// Neither another fault nor a renewal restarts the count.
			if i == 1 {
				s.Put(must(t, "backend n2:1 refuse first 2", "disk edge1 hang")...)
			}
			conn, err := n.Dial(t.Context(), "tcp", "n2:1")
			if errors.Is(err, syscall.ECONNREFUSED) != refused {
				t.Errorf("request %d: %v", i+1, err)
			}
			if conn != nil {
				conn.Close()
			}
		}
		s.Put()
	})
}

// Requests on one connection are counted, but the TLS handshake before them is not.
func TestFirstSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSet("edge1")
		client, server := pair(t, s)
		defer client.Close()
		defer server.Close()
		s.Put(must(t, "backend n2:1 slow 1s first 2")...)
		for i, want := range []time.Duration{time.Second, time.Second, time.Second, 0, 0} {
			question := []byte("GET")
			if i == 0 {
				question[0] = 22 // a handshake
			}
			go func() {
				_, _ = io.ReadFull(server, make([]byte, len(question)))
				_, _ = server.Write([]byte("x"))
			}()
			began := time.Now()
			if _, err := client.Write(question); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadFull(client, make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took != want {
				t.Errorf("request %d took %v, not %v", i, took, want)
			}
			s.Put(must(t, "backend n2:1 slow 1s first 2")...)
		}
		s.Put()
	})
}
