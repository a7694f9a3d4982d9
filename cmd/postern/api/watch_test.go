package api

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/test/lab"
)

// output is what a command has printed so far.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(b)
}

// wait waits for a string and returns the output up to that point. The next call starts after the string.
func (o *output) wait(t *testing.T, want string) string {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		o.mu.Lock()
		if before, _, found := strings.Cut(o.text.String(), want); found {
			o.text.Next(len(before) + len(want))
			o.mu.Unlock()
			return before
		}
		o.mu.Unlock()
	}
	t.Fatalf("%q is not in %q", want, o.text.String())
	return ""
}

const (
	shop   = "openapi: 3.0.1\ninfo: {title: Shop}\npaths:\n"
	method = "{get: {responses: {200: {}}, x-amazon-apigateway-integration: {type: mock}}}\n"
)

func TestImportWatches(t *testing.T) {
	address := lab.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan bool)
	file := filepath.Join(t.TempDir(), "shop.yaml")
	save := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save(shop + "  /a: " + method)
	var out, complaints output
	go func() {
		_ = cli.Run(ctx, &struct{ API Commands }{}, []string{"api", "import", file, "--watch", "--api", address}, &out, &complaints)
		close(ended)
	}()
	if got := out.wait(t, ".execute-api.eu-west-1.amazonaws.com/dev\n"); !strings.HasPrefix(got, "Shop is new, with 1 method.\nDeployed: https://") {
		t.Errorf("at first: %q", got)
	}
	out.wait(t, "When postern wait --latest returns, its name resolves everywhere.\n")
	save(shop + "  /a: " + strings.ReplaceAll(method, "mock", "mok"))
	complaints.wait(t, "it must be one of http, http_proxy, aws, aws_proxy, mock (line 4, column")
	save(shop + "  /b: " + method)
	if got := out.wait(t, "Deployed: "); got != "Shop has changed:\n  GET /a is gone\n  GET /b is new\n" {
		t.Errorf("after a change: %q", got)
	}
	out.wait(t, "/dev\n")
	config, err := (&cli.Client{API: []string{address}}).AWS(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	client := apigateway.NewFromConfig(config)
	apis, err := client.GetRestApis(t.Context(), &apigateway.GetRestApisInput{})
	if err != nil || len(apis.Items) != 1 {
		t.Fatalf("APIs %v, %v", apis, err)
	}
	if left, err := client.GetDeployments(t.Context(), &apigateway.GetDeploymentsInput{RestApiId: apis.Items[0].Id}); err != nil || len(left.Items) != 1 {
		t.Errorf("deployments %v, %v: want only the last one", left, err)
	}
	cancel()
	<-ended
}
