package console_test

import (
	"flag"
	"fmt"
	"html"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	cfntypes "github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/chromedp/chromedp"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/test/optional"
)

var gallery = flag.String("gallery", "", "write pictures of every page, in two widths and both colour schemes, to this `directory`")

// clientAt returns the configuration of AWS clients that call a site with an access key.
func clientAt(site, id, secret string) aws.Config {
	return aws.Config{BaseEndpoint: &site, Region: "us-west-2", Credentials: credentials.NewStaticCredentialsProvider(id, secret, "")}
}

// deployExample deploys a template of the directory examples, and returns the stack's outputs.
func deployExample(t *testing.T, cfg aws.Config, name, file string, parameters ...cfntypes.Parameter) map[string]string {
	t.Helper()
	stacks := cloudformation.NewFromConfig(cfg)
	must(stacks.CreateStack(t.Context(), &cloudformation.CreateStackInput{
		StackName:    &name,
		TemplateBody: aws.String(string(must(os.ReadFile(filepath.Join("..", "..", "examples", file)))(t))),
		Parameters:   parameters,
		Capabilities: []cfntypes.Capability{cfntypes.CapabilityCapabilityIam},
	}))(t)
	waiter := cloudformation.NewStackCreateCompleteWaiter(stacks, func(o *cloudformation.StackCreateCompleteWaiterOptions) {
		o.MinDelay = 50 * time.Millisecond
		o.MaxDelay = 200 * time.Millisecond
	})
	outputs := map[string]string{}
	for _, o := range must(waiter.WaitForOutput(t.Context(), &cloudformation.DescribeStacksInput{StackName: &name}, patience))(t).Stacks[0].Outputs {
		outputs[*o.OutputKey] = *o.OutputValue
	}
	return outputs
}

// deployShop deploys the example in which a function calls a private API, in one account. It returns the outputs of
// both stacks.
func deployShop(t *testing.T, cfg aws.Config) (consumer, provider map[string]string) {
	t.Helper()
	consumer = deployExample(t, cfg, "consumer", "cross-account-function/consumer.yaml")
	endpoint := cfntypes.Parameter{ParameterKey: aws.String("EndpointId"), ParameterValue: aws.String(consumer["EndpointId"])}
	return consumer, deployExample(t, cfg, "provider", "cross-account-function/provider.yaml", endpoint)
}

var consoleLinks = regexp.MustCompile(`<a [^>]*href="/console/([^"#]*)`)

// kindOfPage returns a name for the template of a page. It leaves out the path's IDs and the query's values.
func kindOfPage(path string) string {
	path, query, _ := strings.Cut(path, "?")
	query, _, _ = strings.Cut(query, "=")
	segments := strings.Split(path, "/")
	for i := 1; i < len(segments); i++ {
		if i != 2 && segments[i] != "access" {
			segments[i] = "x"
		}
	}
	return strings.Trim(strings.Join(append(segments, query), "-"), "-")
}

// crawl follows the links from the first page, and returns one page of each kind. get returns a page's source.
func crawl(get func(path string) string) []string {
	paths := []string{""}
	for i := 0; i < len(paths); i++ {
		for _, link := range consoleLinks.FindAllStringSubmatch(get(paths[i]), -1) {
			path := html.UnescapeString(link[1])
			known := slices.ContainsFunc(paths, func(other string) bool { return kindOfPage(other) == kindOfPage(path) })
			if !known && !strings.Contains(path, "/export") {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

// inspectAll checks that every linked page opens, is accessible and fits a phone. situation names the pictures.
func (l *lab) inspectAll(b *tab, situation string) []string {
	l.Helper()
	paths := crawl(func(path string) string {
		source, _ := l.page(path, http.StatusOK)
		return source
	})
	for _, path := range paths {
		b.as(390, "dark")
		b.goTo("/console/" + path)
		b.accessible(situation + " /console/" + path)
		if *gallery == "" {
			continue
		}
		for _, width := range []int64{1400, 390} {
			for _, scheme := range []string{"light", "dark"} {
				b.as(width, scheme)
				picture := must(chromedp.Run(b.ctx, chromedp.FullScreenshot(100)))(l.T)
				file := fmt.Sprintf("%s_%d_%s_%s.png", situation, width, scheme, kindOfPage(path))
				if err := os.WriteFile(filepath.Join(*gallery, file), picture, 0o644); err != nil {
					l.Fatal(err)
				}
			}
		}
	}
	return paths
}

// TestEveryPage follows all links of an empty console, and again after an example application is deployed.
func TestEveryPage(t *testing.T) {
	chromium(t)
	optional.Tool(t, "python3")
	l, _ := run(t, local.Config{DefaultProfile: "instant", Nodes: 1, Edges: 1})
	site := "http://" + l.Addresses().API
	b := openTab(t, site)
	l.inspectAll(b, "empty")

	cfg := clientAt(site, "123456789012", "x")
	consumer, _ := deployShop(t, cfg)
	l.settle()
	// The event has no URL, so the function fails and logs the error.
	function := consumer["FunctionName"]
	must(lambda.NewFromConfig(cfg).Invoke(t.Context(), &lambda.InvokeInput{FunctionName: &function, Payload: []byte(`{}`)}))(t)
	paths := l.inspectAll(b, "example")
	for _, kind := range []string{"apis-x", "apis-x-methods-x-x", "apis-x-stages-x", "endpoints-x", "vpcs-x", "stacks-x", "functions-x", "map"} {
		if !slices.ContainsFunc(paths, func(path string) bool { return kindOfPage(path) == kind }) {
			t.Errorf("no link leads to a page of the kind %s", kind)
		}
	}

	// A stack leads to its objects, and each object leads back to the stack.
	b.as(1400, "light")
	b.goTo("/console/stacks/consumer")
	b.until("CREATE_COMPLETE")
	b.click("#resources a", "e.innerText === words", consumer["EndpointId"])
	b.until("Created by the stack consumer")
	b.until("TCP 443")
	b.until(".vpce.amazonaws.com")
	b.goTo("/console/functions/" + function)
	b.until("Created by the stack consumer")
	b.until("REPORT RequestId")
}
