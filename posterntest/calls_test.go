package posterntest_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"

	"github.com/posternhq/postern/posterntest"
)

func TestThrottledCallTakesEffectOnce(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	cluster := posterntest.Options{Nodes: 3}.Start(t)
	client := apigateway.New(apigateway.Options{
		BaseEndpoint: &cluster.URL,
		Region:       "us-west-2",
		Credentials:  credentials.NewStaticCredentialsProvider(cluster.Account(), "test", ""),
	})
	must(t, cluster.AddFault(ctx, "calls apigateway:CreateRestApi throttle first 2"))
	created, err := client.CreateRestApi(ctx, &apigateway.CreateRestApiInput{Name: aws.String("shop")})
	must(t, err)
	attempts, _ := retry.GetAttemptResults(created.ResultMetadata)
	all, err := client.GetRestApis(ctx, nil)
	must(t, err)
	if len(attempts.Results) != 3 || len(all.Items) != 1 {
		t.Errorf("%d attempts have created %d APIs, want 3 and 1", len(attempts.Results), len(all.Items))
	}
}

func TestErrorsOfCalls(t *testing.T) {
	t.Parallel()
	cluster := posterntest.Start(t)
	for _, c := range []struct {
		effect, service, path string
		status                int
		code                  string
	}{
		{"throttle", "apigateway", "/restapis", 429, "TooManyRequestsException"},
		{"throttle", "ec2", "/?Action=DescribeVpcs", 503, "<Errors><Error><Code>RequestLimitExceeded<"},
		{"throttle", "iam", "/?Action=ListRoles", 400, "<Code>Throttling<"},
		{"throttle", "route53", "/2013-04-01/hostedzone", 400, "<Code>Throttling<"},
		{"throttle", "lambda", "/2015-03-31/functions", 429, "TooManyRequestsException"},
		{"throttle", "s3", "/", 503, "<Error><Code>SlowDown<"},
		{"status 500", "iam", "/?Action=ListRoles", 500, "<Code>ServiceFailure<"},
		{"status 503", "ec2", "/?Action=DescribeVpcs", 503, "<Code>Unavailable<"},
		{"slow 1ms", "iam", "/?Action=ListRoles", 200, "ListRolesResponse"},
	} {
		must(t, cluster.AddFault(t.Context(), "calls all "+c.effect))
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, cluster.URL+c.path, nil)
		must(t, err)
		request.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=test/20270101/us-west-2/"+c.service+"/aws4_request")
		response, err := http.DefaultClient.Do(request)
		must(t, err)
		body, err := io.ReadAll(response.Body)
		must(t, errors.Join(err, response.Body.Close()))
		if response.StatusCode != c.status || !strings.Contains(response.Header.Get("x-amzn-ErrorType")+string(body), c.code) {
			t.Errorf("got %d and %s, want %+v", response.StatusCode, body, c)
		}
		must(t, cluster.Wait(t.Context()))
		must(t, cluster.ClearFaults(t.Context()))
	}
}
