package controlplane

import (
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/posternhq/postern/controlplane/model/leniency"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// An unsigned request for a private object causes a warning, and fails in strict mode, until the bucket's policy allows it.
func TestUnsignedS3Requests(t *testing.T) {
	t.Parallel()
	c := startTrio(t, func(*Config) {})
	node := c.leader(t, c.nodes...)
	owner := s3Client{t, aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"}}
	put := func(path, body string) {
		t.Helper()
		if status, text := owner.do(node, http.MethodPut, path, []byte(body)); status >= 300 {
			t.Fatalf("PUT %s: %d %s", path, status, text)
		}
	}
	get := func(host, path string, want int) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, node.URL()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = host
		if status, text := send(t, r); status != want {
			t.Errorf("GET %s%s: got %d %s, want %d", host, path, status, text, want)
		}
	}
	wantWarnings := func(want int) {
		t.Helper()
		found := leniency.Find(node.node.StaleView(), "123456789012")
		if len(found) != want || want > 0 && !strings.Contains(found[0].Message, "not signed") {
			t.Errorf("got the warnings %v, want %d about an unsigned request", found, want)
		}
	}
	const (
		pathStyle   = "s3.us-west-2.amazonaws.com"
		virtualHost = "files." + pathStyle
	)
	put("/files", "")
	put("/files/a", "hello")
	get(virtualHost, "/a", http.StatusOK)
	wantWarnings(1)

	strict := &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Strict: new(true)}}
	if _, err := adminv1.NewAdminClient(node.rpc.Conn()).UpdateSettings(t.Context(), strict); err != nil {
		t.Fatal(err)
	}
	get(virtualHost, "/a", http.StatusForbidden)
	get(pathStyle, "/files/a", http.StatusForbidden)

	const public = `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::files/*"}]}`
	if status, text := owner.do(node, http.MethodPut, "/files?policy", []byte(public)); status != http.StatusForbidden {
		t.Errorf("a public policy on a new bucket: got %d %s, want 403", status, text)
	}
	put("/files?publicAccessBlock",
		"<PublicAccessBlockConfiguration><BlockPublicPolicy>false</BlockPublicPolicy></PublicAccessBlockConfiguration>")
	put("/files?policy", public)
	get(virtualHost, "/a", http.StatusOK)
	get(pathStyle, "/files/a", http.StatusOK)
	get(virtualHost, "/missing", http.StatusForbidden)
	wantWarnings(0)
}
