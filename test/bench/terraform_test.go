package bench

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/test/optional"
)

// configuration returns a configuration of 100 resources: an API, its deployment, its stage, an API key, and 24 paths
// that each have a method, an integration and a response.
func configuration() string {
	var b strings.Builder
	b.WriteString(`terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
}
resource "aws_api_gateway_rest_api" "a" { name = "a" }
resource "aws_api_gateway_api_key" "a" { name = "a" }
resource "aws_api_gateway_deployment" "a" {
  rest_api_id = aws_api_gateway_rest_api.a.id
  depends_on  = [aws_api_gateway_integration.i]
}
resource "aws_api_gateway_stage" "a" {
  rest_api_id   = aws_api_gateway_rest_api.a.id
  deployment_id = aws_api_gateway_deployment.a.id
  stage_name    = "prod"
}
resource "aws_api_gateway_resource" "r" {
  count       = 24
  rest_api_id = aws_api_gateway_rest_api.a.id
  parent_id   = aws_api_gateway_rest_api.a.root_resource_id
  path_part   = "r${count.index}"
}
resource "aws_api_gateway_method" "m" {
  count         = 24
  rest_api_id   = aws_api_gateway_rest_api.a.id
  resource_id   = aws_api_gateway_resource.r[count.index].id
  http_method   = "GET"
  authorization = "NONE"
}
`)
	for _, part := range []struct{ kind, name, more string }{
		{"integration", "i", `type = "MOCK"`}, {"method_response", "s", `status_code = "200"`},
	} {
		fmt.Fprintf(&b, `resource "aws_api_gateway_%s" "%s" {
  count       = 24
  rest_api_id = aws_api_gateway_rest_api.a.id
  resource_id = aws_api_gateway_resource.r[count.index].id
  http_method = aws_api_gateway_method.m[count.index].http_method
  %s
}
`, part.kind, part.name, part.more)
	}
	return b.String()
}

// recorder forwards requests and can replay the responses from memory.
type recorder struct {
	to http.Handler

	mu       sync.Mutex
	replays  bool
	requests int
	underWay int
	since    time.Time                               // when the first of the requests in flight arrived
	busy     time.Duration                           // total time during which a request was in flight
	answers  map[string][]*httptest.ResponseRecorder // by request; the last response is reused for all later repetitions
	unknown  []string
}

func (r *recorder) ServeHTTP(w http.ResponseWriter, in *http.Request) {
	body, err := io.ReadAll(in.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	key := in.Method + " " + in.RequestURI + " " + string(body)
	r.mu.Lock()
	r.requests++
	if r.underWay++; r.underWay == 1 {
		r.since = time.Now()
	}
	replays, known := r.replays, r.answers[key]
	if replays && len(known) > 1 {
		r.answers[key] = known[1:]
	}
	if replays && len(known) == 0 {
		r.unknown = append(r.unknown, key)
	}
	r.mu.Unlock()

	var answer *httptest.ResponseRecorder
	switch {
	case !replays:
		answer = httptest.NewRecorder()
		in.Body = io.NopCloser(bytes.NewReader(body))
		r.to.ServeHTTP(answer, in)
		r.mu.Lock()
		r.answers[key] = append(r.answers[key], answer)
		r.mu.Unlock()
	case len(known) == 0:
		answer = httptest.NewRecorder()
		answer.WriteHeader(http.StatusBadRequest)
	default:
		answer = known[0]
	}
	r.mu.Lock()
	if r.underWay--; r.underWay == 0 {
		r.busy += time.Since(r.since)
	}
	r.mu.Unlock()
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Bytes())
}

// BenchmarkTerraform applies a configuration with 100 resources, and compares that with the same apply when its
// requests are answered immediately from memory. The difference is the time that Terraform waits for Postern, and
// should be at most 5%. Applies vary by more than that, so the benchmark runs a dozen of each. Terraform keeps working
// during most requests, so requests are in flight for longer than it waits.
func BenchmarkTerraform(b *testing.B) {
	program, initArgs := optional.Terraform(b)
	node := "http://" + cluster(b, 3, 1).Nodes[0].API
	to, err := url.Parse(node)
	if err != nil {
		b.Fatal(err)
	}
	recorded := &recorder{to: httputil.NewSingleHostReverseProxy(to), answers: map[string][]*httptest.ResponseRecorder{}}
	memory := httptest.NewServer(recorded)
	defer memory.Close()
	dir := b.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "main.tf"), []byte(configuration()), 0o600); err != nil {
		b.Fatal(err)
	}
	terraform := func(endpoint string, args ...string) time.Duration {
		b.Helper()
		cmd := exec.CommandContext(b.Context(), program, args...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "AWS_ENDPOINT_URL="+endpoint, "AWS_REGION=us-west-2", "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test",
			"AWS_CONFIG_FILE="+os.DevNull, "AWS_SHARED_CREDENTIALS_FILE="+os.DevNull, "AWS_EC2_METADATA_DISABLED=true", "CHECKPOINT_DISABLE=1", "TF_CLI_ARGS=-no-color")
		began := time.Now()
		if out, err := cmd.CombinedOutput(); err != nil {
			b.Fatalf("terraform %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return time.Since(began)
	}
	apply := func(endpoint string) time.Duration {
		b.Helper()
		// Each apply starts with an empty state. The resources of the previous apply stay in the cluster.
		if err := os.Remove(filepath.Join(dir, "terraform.tfstate")); err != nil && !errors.Is(err, fs.ErrNotExist) {
			b.Fatal(err)
		}
		return terraform(endpoint, "apply", "-auto-approve")
	}
	terraform(memory.URL, append([]string{"init"}, initArgs...)...)
	first := apply(memory.URL)
	requests, busy := recorded.requests, recorded.busy
	recorded.replays = true
	var served, replayed []time.Duration
	for b.Loop() {
		served = append(served, apply(node))
		replayed = append(replayed, apply(memory.URL))
	}
	if len(recorded.unknown) > 0 {
		b.Fatalf("%d requests were not recorded, such as %s", len(recorded.unknown), recorded.unknown[0])
	}
	total, least := percentile(served, 0.5), percentile(replayed, 0.5)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(total.Seconds(), "s/apply")
	b.ReportMetric(100*(total-least).Seconds()/total.Seconds(), "%postern")
	b.ReportMetric(100*busy.Seconds()/first.Seconds(), "%under-way")
	b.ReportMetric(float64(requests), "requests/apply")
}
