package intercept

import (
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// ownConn returns both ends of a connection of this process, and the Conn of the client's end.
func ownConn(t *testing.T) (client, server net.Conn, c *Conn) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if client, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if server, err = ln.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	c = &Conn{process: os.Getpid(), inspected: time.Now()}
	raw, err := client.(*net.TCPConn).SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { c.descriptor = int(fd) })
	}
	if err != nil {
		t.Fatal(err)
	}
	c.inode.Store(inodeOf(c.process, c.descriptor))
	return client, server, c
}

func TestInspect(t *testing.T) {
	client, _, c := ownConn(t)
	inspect := func() State { return Inspect([]*Conn{c})[0] }
	if state := inspect(); state != (State{}) {
		t.Errorf("an unused connection has the state %+v", state)
	}
	if c.id == nil {
		optional.Missing(t, "the kernel has no sock_diag")
	}
	for range 2 {
		if _, err := client.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		if state := inspect(); state.Sent.IsZero() || state.Closed {
			t.Errorf("after a write, the state is %+v", state)
		}
		if state := inspect(); state != (State{}) {
			t.Errorf("without another write, the state is %+v", state)
		}
	}
	client.Close()
	poll.Until(t, "the connection counts as closed", func() bool { return inspect().Closed })
}

func TestSilentSocket(t *testing.T) {
	client, server, c := ownConn(t)
	if err := c.SetSilent(true); isForbidden(err) {
		optional.Missing(t, "pidfd_getfd is forbidden")
	} else if err != nil {
		t.Fatal(err)
	}
	if _, err := server.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	client.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if _, err := io.ReadFull(client, make([]byte, 1)); !os.IsTimeout(err) {
		t.Fatalf("reading from a silent socket: got %v, want a timeout", err)
	}
	if err := c.SetSilent(false); err != nil {
		t.Fatal(err)
	}
	client.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadFull(client, make([]byte, 1)); err != nil {
		t.Errorf("reading after the silence failed: %v", err)
	}
}
