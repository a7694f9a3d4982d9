package procs_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/deploy/setup"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/poll"
)

// What a client sees of one request, apart from an error status.
const (
	whole     = "the whole response"
	late      = "a late response"
	silence   = "silence"
	broken    = "a broken connection"
	truncated = "a truncated body"
	// untested marks a cell that another row covers.
	untested = "-"
)

const (
	largeBody   = 100_000
	effectDelay = 300 * time.Millisecond
)

// serveLargeBody counts a request by appending a byte to a file.
func serveLargeBody(w http.ResponseWriter, log string) {
	if file, err := os.OpenFile(log, os.O_APPEND|os.O_WRONLY, 0); err == nil {
		_, _ = file.WriteString("x")
		_ = file.Close()
	}
	w.Header().Set("Content-Length", fmt.Sprint(largeBody))
	_, _ = w.Write(bytes.Repeat([]byte("x"), largeBody))
}

// TestEffectsOnTargets checks the table in docs/reference/outages.md.
func TestEffectsOnTargets(t *testing.T) {
	t.Run("dev", func(t *testing.T) {
		var addresses setup.Addresses
		clusters.Serve(t, exec.Command(binary, "dev", "--ports", "auto", "--nodes", "1", "--dns-profile", "instant"), &addresses)
		newEffectLab(t, addresses).checkTable(t)
	})
	t.Run("cluster up", func(t *testing.T) {
		newEffectLab(t, up(t, t.TempDir(), "--nodes", "1", "--edges", "2").addresses).checkTable(t)
	})
}

func (l *effectLab) checkTable(t *testing.T) {
	effects := []struct {
		text      string
		isHandled bool
	}{{"status 503", false}, {fmt.Sprint("slow ", effectDelay), true}, {"down", false}, {"refuse", false}, {"reset", true}, {"cut 1KB", true}}
	direct := []string{"503", late, silence, broken, broken, truncated}
	onlyDown := func(want string) []string { return []string{untested, untested, want, untested, untested, untested} }
	const useAPI = "`api"
	l.postern(t, "fault", "add", "server cache down", "--for", "5m")
	if why := l.postern(t, "vpc", "why", l.vpc, l.cache); why.Exit != 1 || !strings.Contains(why.Stdout, "server cache down") {
		t.Errorf("vpc why does not name the server's fault: %+v", why)
	}
	l.postern(t, "fault", "clear")
	for _, row := range []struct {
		name, target, url string
		// want has an element for each effect. If the target has no such effect, the element is the advice in the refusal.
		want []string
	}{
		{"api", "api all GET /large", l.api, direct},
		{"api over HTTP/2", "api all", l.public, direct},
		{"endpoint", "endpoint " + l.endpoint, l.api, direct},
		{"backend", "backend " + l.backend, l.api, []string{"503", late, silence, "504", "504", "504"}},
		{"application load balancer", "target " + l.web, l.application, []string{"503", late, silence, "502", "502", truncated}},
		{"network load balancer", "target " + l.web, l.network, direct},
		{"two load balancers", "target " + l.applicationARN, l.chain, direct},
		{"backend with a short timeout", "backend " + l.backend, l.impatient + "/large", onlyDown("504")},
		{"function", "function large", l.function + "/function", []string{"503", late, silence, useAPI, useAPI, useAPI}},
		{"function with a short timeout", "function large", l.impatient + "/function", onlyDown("504")},
		{"server", "server cache", l.cache, []string{"`backend HOST:PORT` or `target ID`", late, silence, broken, broken, truncated}},
	} {
		poll.Until(t, row.name+" responds", func() bool { return l.get(t.Context(), row.url) == whole })
		for i, effect := range effects {
			if row.want[i] == untested {
				continue
			}
			t.Run(row.name+"/"+effect.text, func(t *testing.T) {
				l.checkCell(t, row.target+" "+effect.text+" first 1", row.url, row.want[i], effect.isHandled)
			})
		}
	}
}

// checkCell adds a fault for one request, and sends two requests.
func (l *effectLab) checkCell(t *testing.T, fault, url, want string, isHandled bool) {
	added := l.postern(t, "fault", "add", fault, "--for", "5m")
	if strings.HasPrefix(want, "`") {
		if added.Exit == 0 || !strings.Contains(added.Stderr, want) {
			t.Errorf("got %+v, want a refusal that names other targets", added)
		}
		return
	}
	if added.Exit != 0 {
		t.Fatalf("add the fault: %+v", added)
	}
	defer l.postern(t, "fault", "clear")
	mustAll(t, os.WriteFile(l.log, nil, 0o600))

	ctx, giveUp := context.WithCancel(within(t, patience))
	defer giveUp()
	seen := make(chan string, 1)
	began := time.Now()
	go func() { seen <- l.get(ctx, url) }()
	if want == silence {
		poll.Until(t, "the fault has a hit", func() bool { return l.hits(t) == 1 })
		time.AfterFunc(effectDelay, giveUp)
	}
	got := <-seen
	if got == whole && want == late && time.Since(began) >= effectDelay {
		got = late
	}
	if handled := l.handled(t); got != want || (handled == 1) != isHandled {
		t.Errorf("the client got %s, and the target handled %d requests; want %s, and handled = %t", got, handled, want, isHandled)
	}
	if strings.HasPrefix(url, l.impatient) {
		// On a busy machine, a request without a fault can exceed the short timeout too.
		poll.Until(t, "a later request succeeds", func() bool { return l.get(t.Context(), url) == whole })
	} else if got := l.get(within(t, patience), url); got != whole {
		t.Errorf("the second request got %s", got)
	}
	if hits := l.hits(t); hits != 1 {
		t.Errorf("got %d hits, want 1", hits)
	}
}

// effectLab has one resource of each kind that serves requests. All requests end at serveLargeBody.
type effectLab struct {
	addresses setup.Addresses
	roots     *x509.CertPool
	log       string
	conn      *grpc.ClientConn
	vpc       string
	subnets   []string
	// These are targets of faults.
	endpoint, backend, web, applicationARN string
	// These are URLs. In chain, a network load balancer forwards to the application load balancer.
	api, public, application, network, chain, cache string
	// These are the URLs of stages. The integrations of impatient time out after a second.
	function, impatient string
}

// newAPILab creates only the APIs and their endpoint.
func newAPILab(t *testing.T, addresses setup.Addresses) *effectLab {
	l := &effectLab{addresses: addresses, roots: x509.NewCertPool(), log: filepath.Join(t.TempDir(), "handled")}
	ca, err := os.ReadFile(addresses.CA)
	mustAll(t, err)
	l.roots.AppendCertsFromPEM(ca)
	conn, err := grpc.NewClient("passthrough:///"+addresses.API, grpc.WithTransportCredentials(insecure.NewCredentials()))
	mustAll(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	l.conn = conn

	found, err := ec2v1.NewEC2Client(conn).DescribeSubnets(t.Context(), &ec2v1.DescribeSubnetsRequest{})
	mustAll(t, err)
	l.vpc = found.GetSubnets()[0].GetVpcId()
	l.subnets = []string{found.GetSubnets()[0].GetSubnetId(), found.GetSubnets()[1].GetSubnetId()}
	_, err = ec2v1.NewEC2Client(conn).AuthorizeSecurityGroupIngress(t.Context(), &ec2v1.AuthorizeSecurityGroupIngressRequest{
		GroupName: new("default"), IpProtocol: new("-1"), CidrIp: new("0.0.0.0/0"),
	})
	mustAll(t, err)
	l.deployAPI(t, conn, l.subnets[0])
	return l
}

func newEffectLab(t *testing.T, addresses setup.Addresses) *effectLab {
	l := newAPILab(t, addresses)
	conn, subnets := l.conn, l.subnets
	_, port := l.startServer(t, conn, "cache", subnets[0])
	l.cache = fmt.Sprintf("http://cache.internal:%d/large", port)
	l.web, port = l.startServer(t, conn, "web", subnets[0])
	web := &elbv2v1.TargetDescription{Id: &l.web, Port: &port}
	l.applicationARN, l.application = l.balance(t, conn, "application", "HTTP", subnets, "ip", web)
	_, l.network = l.balance(t, conn, "network", "TCP", subnets[:1], "ip", web)
	_, l.chain = l.balance(t, conn, "network", "TCP", subnets[:1], "alb", &elbv2v1.TargetDescription{Id: &l.applicationARN})
	return l
}

func (l *effectLab) deployAPI(t *testing.T, conn *grpc.ClientConn, subnet string) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { serveLargeBody(w, l.log) }))
	t.Cleanup(backend.Close)
	l.backend = backend.Listener.Addr().String()
	created, err := ec2v1.NewEC2Client(conn).CreateVpcEndpoint(t.Context(), &ec2v1.CreateVpcEndpointRequest{
		VpcEndpointType: new("Interface"), ServiceName: new("com.amazonaws.us-west-2.execute-api"), VpcId: &l.vpc, SubnetIds: []string{subnet},
	})
	mustAll(t, err)
	l.endpoint = created.GetVpcEndpoint().GetVpcEndpointId()
	function := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		body := httptest.NewRecorder()
		serveLargeBody(body, l.log)
		fmt.Fprintf(w, `{"statusCode": 200, "body": %q}`, body.Body)
	}))
	t.Cleanup(function.Close)
	l.postern(t, "function", "set", "large", function.URL)
	const definition = `{"openapi": "3.0.1", "info": {"title": %q}, "x-amazon-apigateway-policy": %s, "paths": {
		"/large": {"get": {"x-amazon-apigateway-integration": {"type": "http_proxy", "httpMethod": "GET", "uri": %q, "timeoutInMillis": %d}}},
		"/function": {"get": {"x-amazon-apigateway-integration": {"type": "aws_proxy", "httpMethod": "POST", "timeoutInMillis": %[4]d,
		"uri": "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:large/invocations"}}}}}`
	deploy := func(title string, timeoutMS int, flags ...string) string {
		file := filepath.Join(t.TempDir(), "api.json")
		mustAll(t, os.WriteFile(file, fmt.Appendf(nil, definition, title, routedPolicy, backend.URL, timeoutMS), 0o600))
		imported := l.postern(t, append([]string{"api", "import", file, "--stage", "test", "-o", "json"}, flags...)...)
		var api struct{ URL string }
		if err := json.Unmarshal([]byte(imported.Stdout), &api); err != nil || api.URL == "" {
			t.Fatalf("import the API: %+v, %v", imported, err)
		}
		return api.URL
	}
	l.function = deploy("private", 29_000, "--private")
	l.api = l.function + "/large"
	l.impatient = deploy("impatient", 1000, "--private")
	l.public = deploy("public", 29_000) + "/large"
}

// startServer runs this binary in the VPC, and returns its address there.
func (l *effectLab) startServer(t *testing.T, conn *grpc.ClientConn, name, subnet string) (address string, port int32) {
	cmd := exec.Command(binary, "vpc", "exec", "--name", name, "--subnet", subnet, l.vpc, "--", os.Args[0])
	cmd.Env = append(os.Environ(), "POSTERN_API=http://"+l.addresses.API, programAddress+"=127.0.0.1:0", programLog+"="+l.log)
	stdin, err := cmd.StdinPipe()
	mustAll(t, err)
	mustAll(t, cmd.Start())
	t.Cleanup(func() {
		_ = stdin.Close()
		_ = cmd.Wait()
	})
	poll.Until(t, name+" listens", func() bool {
		listed, _ := adminv1.NewAdminClient(conn).ListServers(t.Context(), &adminv1.ListServersRequest{})
		for _, s := range listed.GetServers() {
			if s.GetName() == name+".internal" && len(s.GetPorts()) > 0 {
				address = s.GetAddress()
				port = int32(s.GetPorts()[0].GetPort())
			}
		}
		return port != 0
	})
	return address, port
}

// balance creates an internal load balancer with one target.
func (l *effectLab) balance(
	t *testing.T, conn *grpc.ClientConn, kind, protocol string, subnets []string, targetType string, target *elbv2v1.TargetDescription,
) (arn, url string) {
	client := elbv2v1.NewLoadBalancingClient(conn)
	name := kind + "-" + targetType
	port := int32(80)
	created, err := client.CreateLoadBalancer(t.Context(), &elbv2v1.CreateLoadBalancerRequest{
		Name: &name, Type: &kind, Scheme: new("internal"), Subnets: subnets,
	})
	mustAll(t, err)
	balancer := created.GetLoadBalancers()[0]
	groups, err := client.CreateTargetGroup(t.Context(), &elbv2v1.CreateTargetGroupRequest{
		Name: &name, Protocol: &protocol, Port: &port, VpcId: &l.vpc, TargetType: &targetType,
	})
	mustAll(t, err)
	group := groups.GetTargetGroups()[0].TargetGroupArn
	_, err = client.RegisterTargets(t.Context(),
		&elbv2v1.RegisterTargetsRequest{TargetGroupArn: group, Targets: []*elbv2v1.TargetDescription{target}})
	mustAll(t, err)
	_, err = client.CreateListener(t.Context(), &elbv2v1.CreateListenerRequest{
		LoadBalancerArn: balancer.LoadBalancerArn, Protocol: &protocol, Port: &port,
		DefaultActions: []*elbv2v1.Action{{Type: new("forward"), TargetGroupArn: group}},
	})
	mustAll(t, err)
	return balancer.GetLoadBalancerArn(), "http://" + balancer.GetDnsName() + "/large"
}

func (l *effectLab) postern(t *testing.T, args ...string) clusters.Result {
	t.Helper()
	result, err := clusters.Run(within(t, patience), binary, append(args, "--api", "http://"+l.addresses.API)...)
	mustAll(t, err)
	return result
}

func (l *effectLab) hits(t *testing.T) int64 {
	t.Helper()
	response, err := http.Get("http://" + l.addresses.API + "/_postern/faults")
	mustAll(t, err)
	defer response.Body.Close()
	var listed struct{ Faults []struct{ Hits int64 } }
	if err := json.NewDecoder(response.Body).Decode(&listed); err != nil || len(listed.Faults) != 1 {
		t.Fatalf("got the faults %v and the error %v, want one fault", listed, err)
	}
	return listed.Faults[0].Hits
}

func (l *effectLab) handled(t *testing.T) int {
	t.Helper()
	marks, err := os.ReadFile(l.log)
	mustAll(t, err)
	return len(marks)
}

// get sends a request on a new connection, and returns what the client sees. Only public APIs speak HTTP/2.
func (l *effectLab) get(ctx context.Context, url string) string {
	isHTTP2 := url == l.public
	from := l.vpc
	if isHTTP2 {
		from = "internet"
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return l.dial(ctx, from, address) }
	transport := &http.Transport{DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: l.roots}, ForceAttemptHTTP2: isHTTP2}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err.Error()
	}
	response, err := transport.RoundTrip(request)
	switch {
	case ctx.Err() != nil:
		return silence
	case err != nil:
		return broken
	}
	defer response.Body.Close()
	size, err := io.Copy(io.Discard, response.Body)
	switch {
	case (response.ProtoMajor == 2) != isHTTP2:
		return response.Proto
	case response.StatusCode != http.StatusOK:
		return fmt.Sprint(response.StatusCode)
	case err == nil && size == largeBody:
		return whole
	case err != nil && size <= 1024:
		return truncated
	}
	return fmt.Sprintf("%d bytes and the error %v", size, err)
}

// dial opens a tunnel through the cluster's proxy, which unlike a proxied request passes on how a connection ends.
func (l *effectLab) dial(ctx context.Context, from, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", l.addresses.Proxy)
	if err != nil {
		return nil, err
	}
	user := base64.StdEncoding.EncodeToString([]byte(from + ":x"))
	fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\nProxy-Authorization: Basic %s\r\n\r\n", address, user)
	response, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodConnect}) //nolint:bodyclose // The body is the tunnel.
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("the proxy responds with %s", response.Status)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}
