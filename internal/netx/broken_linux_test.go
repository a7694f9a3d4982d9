package netx

import (
	"crypto/tls"
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/posternhq/postern/test/poll"
)

func TestResetIsSeenWithoutReading(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if pipe, _ := net.Pipe(); IsBroken(client) || IsBroken(pipe) {
		t.Error("an open connection counts as broken")
	}
	ResetOnClose(server, true)
	server.Close()
	poll.Until(t, "the reset is seen through TLS", func() bool { return IsBroken(tls.Client(client, nil)) })
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the next read got %v, want the reset", err)
	}
}
