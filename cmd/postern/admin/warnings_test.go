package admin

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// twoPages is a cluster whose check has findings only on its second page.
type twoPages struct {
	adminv1.UnimplementedAdminServer
	findings []*adminv1.Finding
}

func (twoPages) ListWarnings(context.Context, *adminv1.ListWarningsRequest) (*adminv1.ListWarningsResponse, error) {
	return &adminv1.ListWarningsResponse{}, nil
}

func (p twoPages) Check(_ context.Context, req *adminv1.CheckRequest) (*adminv1.CheckResponse, error) {
	if req.GetPageToken() == "" {
		return &adminv1.CheckResponse{NextPageToken: "second"}, nil
	}
	return &adminv1.CheckResponse{Findings: p.findings}, nil
}

func TestWarningsReadsAllPages(t *testing.T) {
	for want, findings := range map[string][]*adminv1.Finding{
		"No warnings.": nil,
		"zebra/prod":   {{Severity: adminv1.Severity_SEVERITY_FAULT, Subject: "zebra/prod"}},
	} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := grpc.NewServer()
		adminv1.RegisterAdminServer(server, twoPages{findings: findings})
		go func() { _ = server.Serve(ln) }()
		t.Cleanup(server.Stop)
		var out strings.Builder
		c := Warnings{Client: cli.Client{API: []string{"http://" + ln.Addr().String()}}}
		if err := c.Run(t.Context(), &cli.Globals{Stdout: &out, Stderr: io.Discard}); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("got %q and the error %v, want %q", out.String(), err, want)
		}
	}
}
