package awshttp

import (
	"net/http"
	"testing"

	"github.com/posternhq/postern/controlplane/apierr"
)

func TestPrefixSelectsForwardedServices(t *testing.T) {
	const server = "http://127.0.0.1:5000"
	for _, c := range []struct {
		targets   string
		forwarded map[string]bool
	}{
		{server, map[string]bool{"dynamodb": true, "cloudformation": true, "s3": true, "lambda": true, "ec2": false}},
		{"missing=" + server, map[string]bool{"dynamodb": true, "cloudformation": false, "s3": false, "lambda": false, "ssm": false}},
		{"missing=" + server + ",s3=" + server, map[string]bool{"sqs": true, "s3": true, "logs": false}},
		{"sqs=" + server, map[string]bool{"sqs": true, "dynamodb": false, "s3": false}},
	} {
		g, err := New(Config{
			Conn:    &services{},
			Forward: forwardTo(t, c.targets),
			S3:      func(http.ResponseWriter, *http.Request) *apierr.Error { return nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		for service, want := range c.forwarded {
			if got := g.Forwards(service); got != want {
				t.Errorf("%s: Forwards(%q) = %t, want %t", c.targets, service, got, want)
			}
		}
	}
}
