package console_test

import (
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/deploy/local"
)

var (
	timedAPIs  = flag.Int("apis", 0, "measure the response time of every page with this `number` of deployed APIs")
	timedEdges = flag.Int("edges", 200, "the `number` of edges for -apis")
)

// TestPageTimes prints the median and the longest of nine response times for each kind of page. It runs only with -apis.
func TestPageTimes(t *testing.T) {
	if *timedAPIs == 0 {
		t.Skip("this measurement runs only with -apis")
	}
	l, _ := run(t, local.Config{DefaultProfile: "instant", Nodes: 1, Edges: *timedEdges})
	cfg := clientAt("http://"+l.Addresses().API, "123456789012", "x")
	deployShop(t, cfg)
	apis := apigateway.NewFromConfig(cfg)
	var creating errgroup.Group
	creating.SetLimit(32)
	for i := range *timedAPIs - 1 {
		creating.Go(func() error {
			made, err := apis.ImportRestApi(t.Context(), &apigateway.ImportRestApiInput{
				Body:       []byte(strings.Replace(definition, `"orders"`, fmt.Sprintf(`"orders-%d"`, i), 1)),
				Parameters: map[string]string{"endpointConfigurationTypes": "PRIVATE"},
			})
			if err == nil {
				_, err = apis.CreateDeployment(t.Context(), &apigateway.CreateDeploymentInput{RestApiId: made.Id, StageName: aws.String("prod")})
			}
			return err
		})
	}
	if err := creating.Wait(); err != nil {
		t.Fatal(err)
	}
	l.settle()
	for _, path := range crawl(func(path string) string {
		source, _ := l.page(path, http.StatusOK)
		return source
	}) {
		var times []time.Duration
		for range 9 {
			began := time.Now()
			l.page(path, http.StatusOK)
			times = append(times, time.Since(began).Round(time.Millisecond))
		}
		slices.Sort(times)
		t.Logf("%-32s median %-7v longest %v", "/"+kindOfPage(path), times[4], times[8])
	}
}
