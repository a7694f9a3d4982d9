package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/optional"
)

// everyday is an API whose /items responds with 200 to every method. Its root is a page that calls /items a hundred
// times and then shows how many calls succeeded. The calls are synchronous, so the page does not finish loading until
// they are done.
const everyday = `{"openapi":"3.0.1","info":{"title":"%s","version":"1"},"x-amazon-apigateway-policy":
{"Statement":{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*"}},"paths":{
"/items":{"x-amazon-apigateway-any-method":{"responses":{"200":{"description":"ok"}},"x-amazon-apigateway-integration":
  {"type":"mock","requestTemplates":{"application/json":"{\"statusCode\":200}"},"passthroughBehavior":"never",
   "responses":{"default":{"statusCode":"200","responseTemplates":{"application/json":"{\"items\":[]}"}}}}}},
"/":{"get":{"responses":{"200":{"description":"ok","headers":{"Content-Type":{"schema":{"type":"string"}}}}},"x-amazon-apigateway-integration":
  {"type":"mock","requestTemplates":{"application/json":"{\"statusCode\":200}"},
   "responses":{"default":{"statusCode":"200","responseParameters":{"method.response.header.Content-Type":"'text/html'"},"responseTemplates":{"application/json":
"<body><script>let good = 0;\nfor (let i = 0; i < 100; i++) {\n  const call = new XMLHttpRequest();\n  call.open(i %% 2 ? 'POST' : 'GET', 'items', false);\n  call.setRequestHeader('Content-Type', 'application/json');\n  call.send(i %% 2 ? JSON.stringify('x'.repeat(i %% 4 == 1 ? 10 : 150000)) : null);\n  if (call.status == 200) good++;\n}\ndocument.body.textContent = good + ' went well';</script>"}}}}}}}}`

// TestEveryday runs the most common clients with their default settings. They send the most common requests a hundred
// times: reads and writes, small and large, to a public and a private API.
func TestEveryday(t *testing.T) {
	optional.Tool(t, "curl")
	each(t, func(t *testing.T, l *lab) {
		if l != labs[0] {
			return // The user makes no difference to this test.
		}
		for kind, where := range map[string]string{"REGIONAL": "internet", "PRIVATE": l.vpc} {
			t.Run(kind, func(t *testing.T) {
				var api struct{ ID string }
				text := json.RawMessage(fmt.Sprintf(everyday, strings.ToLower(kind)))
				must(t, l.call(t.Context(), "POST", "/restapis?mode=import&endpointConfigurationTypes="+kind, text, &api))
				defer func() { must(t, l.call(t.Context(), "DELETE", "/restapis/"+api.ID, nil, nil)) }()
				must(t, l.call(t.Context(), "POST", "/restapis/"+api.ID+"/deployments", map[string]any{"stageName": "test"}, nil))
				url := "https://" + api.ID + ".execute-api.us-west-2.amazonaws.com/test/"
				l.curl(t, where, url)
				l.sdk(t, where, url)
				l.page(t, where, url)
				l.cli(t, api.ID)
			})
		}
	})
}

func (l *lab) curl(t *testing.T, where, url string) {
	t.Helper()
	r := l.exec(t, []string{where}, "", "sh", "-c", `printf '"small"' >small; { printf '"'; head -c 150000 /dev/zero | tr '\0' x; printf '"'; } >large
		call() { curl -sS -o answer -w '%{http_code}\n' "$@" `+url+`items; }
		for i in $(seq 25); do call; call --json @small; call --json @large; call --http1.1 --json @large; done | sort | uniq -c | xargs`)
	if r.stdout != "100 200\n" {
		t.Errorf("calls by curl and their status: %s%s", r.stdout, r.stderr)
	}
}

func (l *lab) sdk(t *testing.T, where, url string) {
	t.Helper()
	python := optional.Tool(t, "python3")
	if l.command(t.Context(), python, "-c", "import botocore").Run() != nil {
		if python = "/usr/bin/python3"; l.command(t.Context(), python, "-c", "import botocore").Run() != nil {
			optional.Missing(t, "botocore is not installed")
		}
	}
	if r := l.exec(t, []string{where}, "", python, l.files()+"/botocore_calls.py", url+"items"); r.stdout != "100 went well\n" {
		t.Errorf("calls by the AWS SDK for Python: %s%s", r.stdout, r.stderr)
	}
}

// cli tests a method with the AWS CLI. The CLI takes half a second to start, so it runs only a few times.
func (l *lab) cli(t *testing.T, api string) {
	t.Helper()
	optional.Tool(t, "aws")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := l.command(ctx, "sh", "-c", `id=$(aws apigateway get-resources --rest-api-id `+api+` --query "items[?path=='/items'].id" --output text)
		for i in 1 2; do for body in '' file://small file://large; do
			aws apigateway test-invoke-method --rest-api-id `+api+` --resource-id $id --http-method POST --headers Content-Type=application/json --body "$body" --query status
		done; done | sort | uniq -c | xargs`).CombinedOutput()
	if err != nil || string(out) != "6 200\n" {
		t.Errorf("calls by the AWS CLI and their status: %s%v", out, err)
	}
}

func (l *lab) page(t *testing.T, where, url string) {
	t.Helper()
	optional.Tool(t, "chromium")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	run := l.command(ctx, binary, "vpc", "browse", where, url, "--", "--headless", "--disable-gpu", "--dump-dom")
	var page, log bytes.Buffer
	run.Stdout, run.Stderr = &page, &log
	if err := run.Run(); err != nil || !strings.Contains(page.String(), "100 went well") {
		t.Errorf("the client ended with %v; want 100 successes in\n%s\n%s", err, page.String(), log.String())
	}
}
