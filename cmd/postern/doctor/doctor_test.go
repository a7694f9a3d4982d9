package doctor

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/display/condition"
	"github.com/posternhq/postern/internal/freeport"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func server(t *testing.T, start func(http.Handler) *httptest.Server, behind time.Duration) string {
	s := start(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(-behind).UTC().Format(http.TimeFormat))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestNode(t *testing.T) {
	for name, test := range map[string]struct {
		url, check string
		usable     bool
	}{
		"same time":   {server(t, httptest.NewServer, 0), "node", true},
		"clock":       {server(t, httptest.NewServer, time.Hour), "clock", true},
		"CA":          {server(t, httptest.NewTLSServer, 0), "trust", false},
		"unreachable": {"http://" + freeport.Closed, "reach", false},
	} {
		c := Command{Client: cli.Client{API: []string{test.url}}}
		found, usable := c.node(t.Context(), test.url)
		if len(found) != 1 || found[0].Check != test.check || found[0].OK != (test.check == "node") || found[0].OK != (found[0].Fix == "") || usable != test.usable {
			t.Errorf("%s: findings = %+v, usable = %v; want one finding of check %q, usable = %v",
				name, found, usable, test.check, test.usable)
		}
	}
}

func TestAWSCLI(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the AWS CLI here is a shell script")
	}
	for version, good := range map[string]bool{
		"aws-cli/1.22.34 Python/3.10.6": false, "aws-cli/1.29.0 Python/3.8": true, "aws-cli/2.12.7 Python/3.11": false, "aws-cli/2.13.0 Python/3.11": true, "none": false,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "aws"), []byte("#!/bin/sh\necho "+version+" >&2\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		t.Setenv("PATH", dir)
		if f := awsCLI(context.Background()); f.OK != good {
			t.Errorf("finding for AWS CLI %s = %+v, want OK = %v", version, f, good)
		}
	}
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if f := awsCLI(expired); f.OK || strings.Contains(f.Fix, "install") {
		t.Errorf("after a timeout: %+v", f)
	}
	t.Setenv("PATH", t.TempDir())
	if f := awsCLI(context.Background()); !f.OK {
		t.Errorf("without an AWS CLI: %+v", f)
	}
	t.Setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true")
	if f := awsCLI(context.Background()); f.OK {
		t.Errorf("with a variable that disables AWS_ENDPOINT_URL: %+v", f)
	}
}

func TestFolder(t *testing.T) {
	data := t.TempDir()
	if err := os.WriteFile(filepath.Join(data, "ca.pem"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, f := range folder(data) {
		if !f.OK {
			t.Errorf("finding for the data directory = %+v, want OK", f)
		}
	}
	if f := folder(filepath.Join(data, "none")); f[0].OK {
		t.Errorf("without the directory: %+v", f)
	}
	if runtime.GOOS == "windows" || os.Geteuid() != 0 {
		return // only root can give files away
	}
	if err := os.Chown(data, 4711, 4711); err != nil {
		t.Fatal(err)
	}
	if f := owner(data); f.OK || !strings.Contains(f.Fix, "chown -R 4711") {
		t.Errorf("with files of root in a directory of another user: %+v", f)
	}
}

func TestUnserved(t *testing.T) {
	found := unserved(&adminv1.StatusResponse{Unserved: []*adminv1.UnservedResources{
		{Names: []string{"stage a/prod"}},
		{Names: []string{"hosted zone Z1"}, Note: true},
	}})
	if len(found) != 2 || found[0].OK || !found[1].OK {
		t.Errorf("findings = %+v, want a problem and a note", found)
	}
}

func TestNoRemovalIsAdvisedWithoutLeader(t *testing.T) {
	s := &adminv1.StatusResponse{Index: 42, Places: []*adminv1.Place{
		{Id: "edge1", Kind: "edge", State: "unreachable", LastKnown: &adminv1.LastKnown{Version: 41, AgeMs: 3000}},
	}}
	found := append(places(t.Context(), nil, s), nodeProblems(&adminv1.Node{Id: "n1"}, condition.Cluster{})...)
	if len(found) != 2 || !found[0].OK || !strings.Contains(found[0].Found, "was 41, 3s ago") ||
		strings.Contains(found[0].Fix+found[1].Fix, "remove") {
		t.Errorf("findings = %+v, want a note with the last known version, and no advice to remove anything", found)
	}
}
