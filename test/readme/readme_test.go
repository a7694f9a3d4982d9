// Package readme runs the commands in the documents as they are written: the
// README's tour, then those of the pages under docs/, in one session.
package readme

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// tour returns the blocks of a document that are marked `sh tour`, in order.
func tour(t *testing.T, document string) string { return marked(t, document, "sh tour") }

// marked returns the blocks of a document with that mark, in order.
func marked(t *testing.T, document, mark string) string {
	t.Helper()
	var script strings.Builder
	for _, b := range blocks(t, document) {
		if b.info == mark {
			script.WriteString(b.text)
		}
	}
	if script.Len() == 0 {
		t.Fatalf("%s has no block marked `%s`", document, mark)
	}
	return script.String()
}

// session runs a script while `postern dev` runs with these arguments, and returns the
// output. The default ports must be free.
func session(t *testing.T, text string, args ...string) string {
	t.Helper()
	dir := t.TempDir()
	binary := filepath.Join(dir, "bin", "postern")
	install(t, binary)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	startDev(t, ctx, binary, dir, args...)
	return script(t, dir, text)
}

// patience limits the commands of a document.
const patience = 10 * time.Minute

// script runs a script in a folder, with this module's postern and the real AWS CLI. It
// returns the output.
func script(t *testing.T, dir, text string) string {
	t.Helper()
	binary := filepath.Join(dir, "bin", "postern")
	if _, err := os.Stat(binary); err != nil {
		install(t, binary)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	// Releases before 1.29 and 2.13 do not read AWS_ENDPOINT_URL, so "aws" is a
	// wrapper that passes it as an option.
	// It restores PATH, because the installed aws may itself be a wrapper that searches PATH.
	older := fmt.Sprintf("#!/bin/sh\nPATH=%q exec %q ${AWS_ENDPOINT_URL:+--endpoint-url \"$AWS_ENDPOINT_URL\"} \"$@\"\n",
		os.Getenv("PATH"), optional.Tool(t, "aws"))
	if err := os.WriteFile(filepath.Join(dir, "bin", "aws"), []byte(older), 0o755); err != nil {
		t.Fatal(err)
	}
	run := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", text)
	run.Dir = dir
	run.Env = append(os.Environ(), "PATH="+filepath.Join(dir, "bin")+string(os.PathListSeparator)+os.Getenv("PATH"), "AWS_PAGER=", "AWS_EC2_METADATA_DISABLED=true")
	var stdout, stderr bytes.Buffer
	run.Stdout, run.Stderr = &stdout, &stderr
	run.WaitDelay = 5 * time.Second // a server that the script started in the background may hold the output
	if err := run.Run(); err != nil {
		t.Fatalf("the session failed: %v\n%s\n%s", err, stdout.String(), stderr.String())
	}
	return stdout.String()
}

// example copies the API of the documents to a path.
func example(t *testing.T, path string) {
	t.Helper()
	text, err := os.ReadFile("../../docs/petstore.yaml")
	if err := errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, text, 0o600)); err != nil {
		t.Fatal(err)
	}
}

// TestTour starts `postern dev`, and runs the commands that the manual marks with "tour".
func TestTour(t *testing.T) {
	for _, tool := range []string{"bash", "aws", "curl", "openssl", "python3"} {
		optional.Tool(t, tool)
	}
	script := tour(t, "../../README.md")
	pages := []string{
		"guides/awscli.md", "guides/logs.md", "reference/apigateway.md", "guides/domains.md", "guides/functions.md", "guides/clients.md",
		"guides/servers.md", "reference/monitoring.md", "guides/dns.md", "reference/identity.md",
		"reference/edge.md",
	}
	for _, page := range pages {
		script += tour(t, "../../docs/"+page)
	}
	script += tour(t, "testdata/identity.md")
	printed := session(t, script)
	for want, times := range map[string]int{
		`[{"id": 1, "type": "cat"}]`:        8, // in the README, after a change of the logs, by a domain name, by the alias, by three ways through a proxy, and signed
		`[{"ID": 1, "TYPE": "CAT"}]`:        1,
		"no such name out here":             1,
		"it would change":                   1,
		" 172.31.":                          1, // in the access log
		"Method completed with status: 200": 1,
		"edge2":                             1, // in the status
		`{"adopted": 1}`:                    1,
		"files.internal answers 200":        1,
		"NOERROR":                           1, // by Route 53's own test of a hosted zone

		"arn:aws:iam::123456789012:user/team/alice":        2, // at its creation, and with the user's key
		"arn:aws:sts::444455556666:assumed-role/shared/s1": 1,
		"secret access key":                                1,
		"Missing Authentication Token":                     1,
		"The security token included in the request is in": 1, // with a disabled key
	} {
		if got := strings.Count(printed, want); got < times {
			t.Errorf("the tour printed %q %d times, want %d:\n%s", want, got, times, printed)
		}
	}
}

// startDev starts a strict cluster on the default ports and stops it at the test's end.
func startDev(t *testing.T, ctx context.Context, binary, dir string, args ...string) {
	t.Helper()
	// Not bound to ctx, which ends before the cleanup: the cluster should stop
	// gracefully.
	dev := exec.Command(binary, append([]string{"dev", "--strict"}, args...)...)
	running, err := clusters.Launch(ctx, dev, dir, new(map[string]any))
	if err != nil {
		if strings.Contains(err.Error(), "address already in use") {
			optional.Missing(t, "the documents use the default ports, and something listens on one of them")
		}
		t.Fatal(err)
	}
	running.StopAfter(t)
}
