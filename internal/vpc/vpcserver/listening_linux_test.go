package vpcserver

import (
	"bufio"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/posternhq/postern/test/poll"
)

// TestMain lets the test binary act as a listening program on request.
func TestMain(m *testing.M) {
	if os.Getenv("POSTERN_TEST_LISTEN") == "" {
		os.Exit(m.Run())
	}
	in := bufio.NewScanner(os.Stdin)
	var open net.Listener
	for in.Scan() {
		if open != nil {
			open.Close()
		}
		if open, _ = net.Listen("tcp", in.Text()); open != nil {
			fmt.Println(open.Addr())
		}
	}
}

// TestDescendants tracks the ports of a grandchild process, which opens them late and changes them. This
// process's own ports are excluded even if the program has them open, as every new process does until it
// calls exec.
func TestDescendants(t *testing.T) {
	own, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	listening, err := Descendants()
	if err != nil {
		t.Fatal(err)
	}
	run := exec.Command("sh", "-c", `"$0"; true`, os.Args[0])
	run.Env = append(os.Environ(), "POSTERN_TEST_LISTEN=1")
	shared, err := own.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer shared.Close()
	run.ExtraFiles = []*os.File{shared}
	in, err := run.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := run.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		in.Close()
		_ = run.Wait()
	}()
	answers := bufio.NewScanner(out)
	for _, address := range []string{"127.0.0.1:0", "0.0.0.0:0"} {
		fmt.Fprintln(in, address)
		if !answers.Scan() {
			t.Fatal("the program does not listen")
		}
		bound, err := netip.ParseAddrPort(answers.Text())
		if err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "only the port of "+bound.String()+" is known", func() bool {
			found, err := listening()
			if err != nil {
				t.Fatal(err)
			}
			return len(found) == 1 && slices.Equal(found[bound.Port()], []netip.Addr{bound.Addr()})
		})
	}
}
