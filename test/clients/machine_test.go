package clients

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
	"github.com/posternhq/postern/test/tenant"
)

// through runs a test for every user and way into the VPC.
func through(t *testing.T, test func(t *testing.T, l *lab, flags []string)) {
	each(t, func(t *testing.T, l *lab) {
		for way, flags := range ways {
			t.Run(way, func(t *testing.T) { test(t, l, flags) })
		}
	})
}

// TestMachine checks that a program in a VPC can still use the machine that it runs on: servers on loopback (including
// its own), the control plane, its input, its child processes and its exit code.
func TestMachine(t *testing.T) {
	for _, tool := range []string{"sh", "curl", "python3", "aws"} {
		optional.Tool(t, tool)
	}
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintln(w, "plain") }))
	defer plain.Close()
	database := greeter(t)
	port := plain.URL[strings.LastIndex(plain.URL, ":")+1:]

	long := strings.Repeat("0123456789abcdef", 1<<16)
	through(t, func(t *testing.T, l *lab, flags []string) {
		for _, c := range []struct {
			name, script, stdin string
			want                string
			exit                int
			// own means that the script needs software that only the user who runs the tests has installed.
			own bool
		}{
			{name: "server by address", script: "curl -sS " + plain.URL, want: "plain\n"},
			{name: "server by name", script: "curl -sS http://localhost:" + port, want: "plain\n"},
			{name: "database", script: "python3 -c 'import socket; print(socket.create_connection((\"127.0.0.1\", " + database + ")).recv(9).decode())'", want: "greetings\n"},
			{name: "control plane", script: "curl -sS $AWS_ENDPOINT_URL/ca.pem | head -n 1", want: "-----BEGIN CERTIFICATE-----\n"},
			{name: "AWS CLI", script: "aws --endpoint-url $AWS_ENDPOINT_URL apigateway get-rest-apis --query 'items[].name' --output text", want: "tenant\n", own: true},
			{name: "exit code", script: "exit 7", exit: 7},
			{name: "input", script: "cat", stdin: long, want: long},
			{name: "pipeline", script: "curl -sS {url} | tr a-z A-Z", want: strings.ToUpper(tenant.Body)},
			{name: "children", script: "(curl -sS {url} > one) & (sh -c 'curl -sS {url}' > two) & wait; cat one two", want: tenant.Body + tenant.Body},
			{name: "children that outlive their parent", script: "(sh -c 'curl -sS {url} > late; echo > done' &); until [ -e done ]; do sleep 0.01; done; cat late; rm done", want: tenant.Body},
			{name: "replaced program", script: "exec curl -sS {url}", want: tenant.Body},
		} {
			if c.own && l.user.id != 0 {
				continue
			}
			t.Run(c.name, func(t *testing.T) {
				r := l.exec(t, append(flags, l.vpc), c.stdin, "sh", "-c", l.fill(c.script))
				if r.exit != c.exit || r.stdout != c.want {
					t.Errorf("exit code %d, want %d; printed %d bytes, want %d:\n%.1000s\n%s", r.exit, c.exit, len(r.stdout), len(c.want), r.stdout, r.stderr)
				}
			})
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// greeter starts a server that sends data before the client does, as databases do, and returns its port.
func greeter(t *testing.T) (port string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, "greetings")
			conn.Close()
		}
	}()
	_, port, _ = net.SplitHostPort(ln.Addr().String())
	return port
}

// TestServer starts a server with `vpc exec`. The server must be reachable from outside the VPC and from itself, and a
// signal to the command must stop it.
func TestServer(t *testing.T) {
	optional.Tool(t, "python3")
	through(t, func(t *testing.T, l *lab, flags []string) {
		s := l.begin(t, append(flags, l.vpc), "python3", l.files()+"/server.py")
		said, port, _ := strings.Cut(s.line(t), " ")
		if said != "served" {
			t.Fatalf("the server called itself and got %q", said)
		}
		resp, err := http.Get("http://127.0.0.1:" + port)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "served" {
			t.Errorf("from outside the VPC: %q, %v", body, err)
		}
		if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if err := s.cmd.Wait(); err == nil {
			t.Error("after a signal, the command ended as if nothing had happened")
		}
		poll.Until(t, "the server ended with the command", func() bool {
			conn, err := net.Dial("tcp", "127.0.0.1:"+port)
			if err == nil {
				conn.Close()
			}
			return err != nil
		})
	})
}

// TestPlaces runs a program outside the VPC. No request reaches the internet: the tests' network has no route out, and
// the names of these hosts do not resolve.
func TestPlaces(t *testing.T) {
	optional.Tool(t, "curl")
	through(t, func(t *testing.T, l *lab, flags []string) {
		curl := func(where []string, args ...string) result {
			t.Helper()
			return l.exec(t, append(flags, where...), "", append([]string{"curl", "-sS", "-o", os.DevNull, "-w", "%{http_code}"}, args...)...)
		}
		if r := curl([]string{"internet"}, l.url()); r.exit == 0 || r.stdout != "000" || r.stderr == "" {
			t.Errorf("a private API from the internet: %+v, want no answer", r)
		}
		for _, where := range []string{"internet", l.vpc} {
			if r := curl([]string{where}, "https://www.example.com/"); r.exit == 0 || r.stdout != "000" || r.stderr == "" {
				t.Errorf("a host that no zone of the cluster has, from %s: %+v, want no answer", where, r)
			}
		}
		// The endpoint has this name everywhere. The API's policy does not admit the client.
		api, _, _ := strings.Cut(l.host, ".")
		r := curl([]string{"onprem", "--route", l.vpc}, "-H", "x-apigw-api-id: "+api, "https://"+l.endpointName+"/test/")
		if r.exit != 0 || r.stdout != "403" {
			t.Errorf("a private API from on-premises: %+v, want 403", r)
		}
	})
}

// TestClientCache creates a name after two on-premises programs have queried it. The program with a cache keeps the
// negative answer.
func TestClientCache(t *testing.T) {
	optional.Tool(t, "curl")
	through(t, func(t *testing.T, l *lab, flags []string) {
		var api struct{ ID string }
		must(t, l.call(t.Context(), "POST", "/restapis", map[string]any{"name": "late", "endpointConfiguration": map[string]any{"types": []string{"PRIVATE"}}}, &api))
		_, domain, _ := strings.Cut(l.host, ".")
		ask := "curl -s -o /dev/null https://" + api.ID + "-" + l.endpoint + "." + domain + "/ && echo found || echo missing; "
		programs := map[string]*session{}
		for _, cache := range []string{"none", "1h/1h"} {
			programs[cache] = l.begin(t, append(flags, "--client-cache", cache, "onprem", "--route", l.vpc), "sh", "-c", ask+"read go; "+ask)
		}
		for cache, p := range programs {
			if got := p.line(t); got != "missing" {
				t.Fatalf("cache %s: %s before the name exists", cache, got)
			}
		}
		must(t, l.call(t.Context(), "PATCH", "/restapis/"+api.ID, map[string]any{
			"patchOperations": []any{map[string]string{"op": "add", "path": "/endpointConfiguration/vpcEndpointIds", "value": l.endpoint}},
		}, nil))
		for cache, want := range map[string]string{"none": "found", "1h/1h": "missing"} {
			if _, err := io.WriteString(programs[cache].in, "go\n"); err != nil {
				t.Fatal(err)
			}
			if got := programs[cache].line(t); got != want {
				t.Errorf("cache %s: %s, want %s", cache, got, want)
			}
		}
	})
}
