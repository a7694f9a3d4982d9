package procs_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

type object = map[string]any

// gateWorld is a public API with the methods GET /a and GET /b, its backend, and a client that shares no code with the
// gates.
type gateWorld struct {
	*testing.T
	cluster supervised
	random  *rand.Rand
	api     string
	backend *httptest.Server

	mu     sync.Mutex
	served int
	// override, if set, returns the status for the backend's nth request, or 0 for the usual status. The backend answers
	// no other request until the function returns.
	override func(n int) int
}

func newGateWorld(t *testing.T, c supervised, random *rand.Rand) *gateWorld {
	w := &gateWorld{T: t, cluster: c, random: random}
	// The query says how the backend responds.
	w.backend = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(r.URL.Query().Get("status"))
		w.mu.Lock()
		defer w.mu.Unlock()
		w.served++
		if w.override != nil {
			status = cmp.Or(w.override(w.served), status)
		}
		out.WriteHeader(status)
		fmt.Fprint(out, r.URL.Query().Get("body"))
	}))
	t.Cleanup(w.backend.Close)
	var created struct{ ID string }
	regional := object{"types": []string{"REGIONAL"}}
	w.call("POST", "/restapis", object{"name": t.Name(), "endpointConfiguration": regional}, &created)
	w.api = created.ID
	w.define(definition{a: "status=200", b: "status=200"})
	w.deploy("prod")
	return w
}

func (w *gateWorld) call(method, path string, in, out any) uint64 {
	w.Helper()
	version, err := tenant.AWS(w.Context(), http.DefaultClient, w.cluster.addresses.API, method, path, in, out)
	if err != nil {
		w.Fatalf("request %s %s: got %v, want success", method, path, err)
	}
	return version
}

// definition describes the API. The fields a and b are the queries that the two methods send to the backend.
type definition struct {
	a, b string
	// deny is the path that the resource policy denies, or "".
	deny string
}

func (w *gateWorld) define(d definition) {
	w.Helper()
	method := func(query string) object {
		integration := object{"type": "http_proxy", "httpMethod": "GET", "uri": w.backend.URL + "/?" + query}
		return object{"get": object{"x-amazon-apigateway-integration": integration}}
	}
	statement := func(effect, resource string) object {
		return object{"Effect": effect, "Principal": "*", "Action": "execute-api:Invoke", "Resource": "execute-api:/*" + resource}
	}
	statements := []object{statement("Allow", "")}
	if d.deny != "" {
		statements = append(statements, statement("Deny", "/GET"+d.deny))
	}
	w.call("PUT", "/restapis/"+w.api+"?mode=overwrite", object{
		"openapi":                    "3.0.1",
		"info":                       object{"title": w.api, "version": "1"},
		"paths":                      object{"/a": method(d.a), "/b": method(d.b)},
		"x-amazon-apigateway-policy": object{"Version": "2012-10-17", "Statement": statements},
	}, nil)
}

func (w *gateWorld) deploy(stage string) {
	w.Helper()
	w.cluster.wait(w.T, w.call("POST", "/restapis/"+w.api+"/deployments", object{"stageName": stage}, nil))
}

// get returns the status of a request, or 0 if no response arrives in time. Each request has its own connection, so the
// requests are spread over the edges.
func (w *gateWorld) get(path string, timeout time.Duration) int {
	client := &http.Client{
		Timeout:       timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DisableKeepAlives: true,
			TLSClientConfig:   &tls.Config{InsecureSkipVerify: true}, // Only the status matters here.
			DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
				return (&net.Dialer{}).DialContext(ctx, network, w.cluster.addresses.Public)
			},
		},
	}
	response, err := client.Get("https://" + w.api + ".execute-api.us-west-2.amazonaws.com" + path)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body)
	return response.StatusCode
}

// during calls send again and again, with a pause, while the gate runs. The argument of send counts the calls.
func (w *gateWorld) during(pause time.Duration, send func(n int), gate ...string) clusters.Result {
	w.Helper()
	running, stop := context.WithCancel(w.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer stop()
	client.Go(func() {
		for n := 0; running.Err() == nil; n++ {
			send(n)
			time.Sleep(pause)
		}
	})
	return w.run(gate...)
}

func (w *gateWorld) run(gate ...string) clusters.Result {
	w.Helper()
	result, err := clusters.Run(within(w.T, 5*patience), binary, gate...)
	if err != nil {
		w.Fatal(err)
	}
	return result
}

func (w *gateWorld) setOverride(override func(n int) int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.override = override
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }
