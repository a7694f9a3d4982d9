package console_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/chromedp/chromedp/kb"

	"github.com/posternhq/postern/test/clusters"
)

// callLogs calls CloudWatch Logs with the members of a JSON object.
func callLogs(t *testing.T, cfg aws.Config, operation, members string) {
	t.Helper()
	body := "{" + members + "}"
	request := must(http.NewRequestWithContext(t.Context(), http.MethodPost, *cfg.BaseEndpoint, strings.NewReader(body)))(t)
	request.Header.Set("Content-Type", "application/x-amz-json-1.1")
	request.Header.Set("X-Amz-Target", "Logs_20140328."+operation)
	key := must(cfg.Credentials.Retrieve(t.Context()))(t)
	digest := fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
	if err := v4.NewSigner().SignHTTP(t.Context(), key, request, digest, "logs", cfg.Region, time.Now()); err != nil {
		t.Fatal(err)
	}
	response := must(http.DefaultClient.Do(request))(t)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %s", operation, response.Status, must(io.ReadAll(response.Body))(t))
	}
}

// A user signs in at one of three nodes, and then works at the others.
func TestSignedInUserOnThreeNodes(t *testing.T) {
	chromium(t)
	binary := must(clusters.Build(t.Context(), t.TempDir()))(t)
	c := must(clusters.New(clusters.Config{Binary: binary, Dir: t.TempDir(), Nodes: 3, Auth: "sigv4"}))(t)
	t.Cleanup(func() { _ = c.Close() })
	if err := clusters.StartAll(t.Context(), c.Nodes...); err != nil {
		t.Fatal(err)
	}
	id, secret := c.RootKey(t)
	siteOf := func(node int) string { return "http://" + c.Nodes[node].API }
	root := clientAt(siteOf(0), id, secret)
	consumer, _ := deployShop(t, root)
	function := consumer["FunctionName"]

	b := openTab(t, siteOf(0))
	b.expectRefusals()
	b.goTo("/console/functions")
	b.fill("Access key ID", id)
	b.fill("Secret access key", "wrong"+kb.Enter)
	b.until("No active access key has this id and secret")
	b.fill("Secret access key", secret+kb.Enter)
	b.until(function)

	// Browsers send a host's cookies to all its ports.
	b.site = siteOf(1)
	b.goTo("/console/functions")
	b.click("main a", "e.innerText === words", function)
	b.until("Created by the stack consumer")
	b.until("The function’s output appears here")
	group := fmt.Sprintf(`"logGroupName":"/aws/lambda/%s"`, function)
	callLogs(t, root, "CreateLogGroup", group)
	callLogs(t, root, "CreateLogStream", group+`,"logStreamName":"first"`)
	events := fmt.Sprintf(`"logEvents":[{"message":"<b>out of stock</b>","timestamp":%d}]`, time.Now().UnixMilli())
	callLogs(t, root, "PutLogEvents", group+`,"logStreamName":"first",`+events)
	b.until("<b>out of stock</b>")
	b.accessible("the page of a function")
	b.goTo("/console/functions/missing")
	b.until("This function is not deployed")

	// The same submission reaches each node.
	for node := range c.Nodes {
		b.site = siteOf(node)
		b.goTo("/console/apis?create")
		b.fill("API name", "once")
		look[any](b, `(form => { form._submission.value = "same"; form.submit(); })(document.activeElement.form)`)
		b.until("Private REST API")
	}
	if all := must(apigateway.NewFromConfig(root).GetRestApis(t.Context(), &apigateway.GetRestApisInput{}))(t).Items; len(all) != 2 {
		t.Errorf("there are %d APIs, want the stack's and one more", len(all))
	}

	look[any](b, "document.querySelector('[formaction]').click()")
	b.until("Session token")
	b.site = siteOf(0)
	b.goTo("/console/functions")
	b.until("Session token")
}
