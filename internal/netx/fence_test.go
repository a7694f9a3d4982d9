package netx

import (
	"errors"
	"net"
	"testing"
)

func TestFence(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	var assigned []string
	fenced := Fence(Host(), func() (Assigned, error) { return ParseAssigned(assigned) })
	conn, err := fenced.Dial(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatalf("before the address is assigned: %v", err)
	}
	conn.Close()
	assigned = []string{"127.0.0.1", "::1"}
	for _, network := range []string{"tcp", "udp"} {
		for _, host := range []string{"127.0.0.1", "::ffff:127.0.0.1", "localhost"} {
			if _, err := fenced.Dial(t.Context(), network, net.JoinHostPort(host, port)); !errors.Is(err, ErrAssigned) {
				t.Errorf("%s to %s: got %v, want ErrAssigned", network, host, err)
			}
		}
	}
}
