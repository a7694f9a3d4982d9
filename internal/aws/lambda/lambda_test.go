package lambda

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const orders = "arn:aws:lambda:eu-west-1:123456789012:function:orders"

func TestFind(t *testing.T) {
	all := CompileEndpoints(map[string]string{
		"*": "http://all", "orders": "http://name", "arn:aws:lambda:*:*:function:pets": "http://pattern",
		"arn:aws:lambda:eu-west-1:123456789012:function:*": "http://account", "orders:blue": "http://alias", "bad url": "http://x", "worse": "ftp://x",
	})
	for arn, want := range map[string]string{
		orders:           "http://name",
		orders + ":live": "http://name",
		orders + ":blue": "http://alias",
		"arn:aws:lambda:us-east-1:123456789012:function:pets": "http://pattern",
		"arn:aws:lambda:eu-west-1:123456789012:function:cats": "http://account",
		"arn:aws:lambda:us-east-1:210987654321:function:cats": "http://all",
	} {
		if e, ok := all.Find(arn); !ok || e.base.String() != want {
			t.Errorf("%s: got %v, want %s", arn, e, want)
		}
	}
	if _, ok := CompileEndpoints(map[string]string{"orders": "http://x"}).Find(strings.Replace(orders, "orders", "pets", 1)); ok {
		t.Error("found a function that is not configured")
	}
}

func TestParseEndpointRefuses(t *testing.T) {
	for _, c := range []struct{ function, url, want string }{
		{"", "http://x", "expected a name"},
		{"a b", "http://x", "expected a name"},
		{"[", "http://x", "expected a name"},
		{"a", "127.0.0.1:3001", "URL of function a"},
		{"a", "localhost:3001", "expected http://HOST:PORT"},
		{"a", "http://id:secret@x", "can't have credentials"},
		{"a", "http://x?y=1", "can't have a query"},
	} {
		_, err := ParseEndpoint(c.function, c.url)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q, %q: got %v, want %s", c.function, c.url, err, c.want)
		}
	}
}

func TestRequest(t *testing.T) {
	for _, c := range []struct{ url, want string }{
		{"http://127.0.0.1:3001", "http://127.0.0.1:3001/2015-03-31/functions/" + orders + ":live/invocations"},
		{"http://h/base/", "http://h/base/2015-03-31/functions/" + orders + ":live/invocations"},
		{"http://h:9000/2015-03-31/functions/function/invocations", "http://h:9000/2015-03-31/functions/function/invocations"},
	} {
		e, err := ParseEndpoint("*", c.url)
		if err != nil {
			t.Fatal(err)
		}
		req, err := e.Request(t.Context(), Call{ARN: orders + ":live", Payload: []byte("{}"), Header: map[string][]string{"x-amzn-trace-id": {"Root=1"}}, Time: time.Unix(0, 0)})
		if err != nil {
			t.Fatal(err)
		}
		if req.URL.String() != c.want || req.Header.Get("X-Amzn-Trace-Id") != "Root=1" || !strings.Contains(req.Header.Get("Authorization"), "/eu-west-1/lambda/aws4_request") {
			t.Errorf("%s: got %s %v", c.url, req.URL, req.Header)
		}
	}
}

func TestRead(t *testing.T) {
	for _, c := range []struct {
		name    string
		status  int
		header  string // X-Amz-Function-Error
		body    string
		failed  bool
		message string
		err     string
	}{
		{"answer", 200, "", `{"statusCode":200}`, false, "", ""},
		{"nothing", 200, "", `null`, false, "", ""},
		{"error", 200, "Unhandled", `{"errorMessage":"no pet","errorType":"Error"}`, true, "no pet", ""},
		{"error without the header", 200, "", `{"errorMessage":"no pet","errorType":"Error"}`, true, "no pet", ""},
		{"answer that looks like an error", 200, "", `{"errorMessage":"no pet","statusCode":404}`, false, "", ""},
		{"image's timeout", 200, "", `Task timed out after 3.00 seconds`, true, "Task timed out after 3.00 seconds", ""},
		{"image's dead process", 502, "", `{"errorType":"Runtime.ExitError","errorMessage":"exit"}`, true, "exit", ""},
		{"asynchronous", 202, "", ``, false, "", ""},
		{"no such function", 404, "", `{"Type":"User","Message":"Function not found: x"}`, false, "", "answered 404: Function not found: x"},
		{"event that is no JSON", 400, "", `{"Type":"User","message":"Could not parse request body into json"}`, false, "", ""},
		{"another bad request", 400, "", `{"Type":"User","message":"Invalid value"}`, false, "", "answered 400: Invalid value"},
		{"another server", 500, "", `<html>`, false, "", "answered 500: <html>"},
		{"too large", 200, "", strings.Repeat("x", MaxPayload+1), false, "", ErrTooLarge.Error()},
	} {
		res := &http.Response{StatusCode: c.status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(c.body))}
		if c.header != "" {
			res.Header.Set("X-Amz-Function-Error", c.header)
		}
		if strings.Contains(c.body, "Could not parse") {
			res.Header.Set("X-Amzn-Errortype", "InvalidRequestContentException")
		}
		a, err := Read(res)
		if (err != nil) != (c.err != "") || err != nil && !strings.Contains(err.Error(), c.err) || a.Failed != c.failed || a.Message != c.message {
			t.Errorf("%s: got %v %q, %v", c.name, a.Failed, a.Message, err)
		}
	}
}

func TestARNOf(t *testing.T) {
	for uri, want := range map[string]string{
		"arn:aws:apigateway:eu-west-1:lambda:path/2015-03-31/functions/" + orders + ":live/invocations": orders + ":live",
		"arn:aws:apigateway:eu-west-1:lambda:path/2015-03-31/functions/" + orders:                       "",
		"arn:aws:apigateway:eu-west-1:sqs:path/queue":                                                   "",
		"http://example.com": "",
	} {
		if got, ok := ARNOf(uri); got != want || ok != (want != "") {
			t.Errorf("%s: got %q, %v", uri, got, ok)
		}
	}
}

func TestEndpointsOfOneServerShareItsTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, _ := ParseEndpoint("orders", "http://x/invocations")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		done, err := e.Turn(ctx)
		if err != nil {
			t.Fatal(err)
		}
		defer done()
		// Another edge, or another version of the settings, has an Endpoint of its own.
		e, _ = ParseEndpoint("*", "http://x/invocations")
		if _, err := e.Turn(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the second call got %v", err)
		}
	})
}
