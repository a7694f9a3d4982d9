package holding

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/inprocess"
)

func TestWhatACommandSaysAboutItsFault(t *testing.T) {
	const free = "127.0.0.1:0"
	running, _ := inprocess.Run(t, local.Config{
		Nodes: 1, Edges: 1, Data: t.TempDir(), API: free, GRPC: free, Admin: free, DNS: free, Proxy: free,
	})
	admin, closeConn, err := (&cli.Client{API: []string{"http://" + running.Addresses().API}}).Admin()
	if err != nil {
		t.Fatal(err)
	}
	defer closeConn()
	cluster := Cluster{Admin: admin}
	var stderr strings.Builder
	g := &cli.Globals{Stderr: &stderr}
	add := func(text string, lasts time.Duration) (*Fault, error) {
		stderr.Reset()
		f, _ := fault.Parse(text)
		return cluster.Add(t.Context(), g, f, lasts)
	}

	for _, c := range []struct {
		fault string
		notes int
	}{
		{"api all down", 0}, {"api all reset", 2},
		{"api all /a down", 0}, {"api all /a reset", 1},
		{"calls s3 slow 1s", 0}, {"calls s3 slow 2s", 1},
	} {
		if added, err := add(c.fault, time.Hour); err != nil || added.Renewed || strings.Count(stderr.String(), "note: ") != c.notes {
			t.Errorf("%s: got %v and %q, want %d notes", c.fault, err, stderr.String(), c.notes)
		}
	}
	if _, err := add("process n1 kill", 0); err == nil {
		t.Error("a process is killed without a supervisor")
	}

	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	for ctx, isCleared := range map[context.Context]bool{interrupted: false, t.Context(): true} {
		held, err := add("calls iam down", 0)
		if err == nil && isCleared {
			_, err = admin.ClearDnsFaults(t.Context(), &adminv1.ClearDnsFaultsRequest{All: true})
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := held.UntilInterrupted(ctx, g); err != nil || strings.Contains(stderr.String(), "hit") != isCleared {
			t.Errorf("cleared by another command: %t; got %v and %q", isCleared, err, stderr.String())
		}
	}

	for text, want := range map[string]string{"calls sts throttle": "refused no call", "api all /b down": "no hits"} {
		stderr.Reset()
		f, _ := fault.Parse(text)
		_, err := cluster.During(t.Context(), g, f, nil, func(*Fault) error { return nil })
		if got := stderr.String(); err == nil || strings.Count(got, "\n") != 1 || !strings.Contains(got, want) {
			t.Errorf("%s: got %v and %q, want %q", text, err, got, want)
		}
	}
}
