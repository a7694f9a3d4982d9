package clients

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/deploy/processes"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	resolverv1 "github.com/posternhq/postern/proto/postern/route53resolver/v1"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// needNamespace skips a test unless the tests run in their own network namespace, which no traffic can leave.
func needNamespace(t *testing.T) {
	t.Helper()
	if os.Getenv(inside) == "" {
		optional.Missing(t, "a network namespace, which only root's tests have")
	}
}

// conn returns a connection to the lab's cluster.
func (l *lab) conn(t *testing.T) *grpc.ClientConn {
	t.Helper()
	conn, err := (&processes.Process{API: l.addr.API}).Conn()
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// stranger stands for the hosts of the machine's real network. It accepts HTTP and datagrams on one port.
type stranger struct {
	port int
	// contacts counts the connections and datagrams that it has received.
	contacts atomic.Int64
}

// strangersAnswer is the body of the stranger's responses.
const strangersAnswer = "stranger"

// newStranger adds addresses to the namespace and listens on all addresses.
func newStranger(t *testing.T, addresses ...string) *stranger {
	t.Helper()
	for _, address := range addresses {
		must(t, exec.Command("ip", "address", "add", address+"/32", "dev", "lo").Run())
		t.Cleanup(func() { must(t, exec.Command("ip", "address", "del", address+"/32", "dev", "lo").Run()) })
	}
	s := &stranger{port: 8053}
	streams, err := net.Listen("tcp", ":"+strconv.Itoa(s.port))
	must(t, err)
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, strangersAnswer) }),
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateNew {
				s.contacts.Add(1)
			}
		},
	}
	go func() { _ = server.Serve(streams) }()
	t.Cleanup(func() { server.Close() })
	packets, err := net.ListenPacket("udp", ":"+strconv.Itoa(s.port))
	must(t, err)
	t.Cleanup(func() { packets.Close() })
	go func() {
		for {
			if _, _, err := packets.ReadFrom(make([]byte, 512)); err != nil {
				return
			}
			s.contacts.Add(1)
		}
	}()
	return s
}

// TestAssignedAddresses gives a stranger the address of an endpoint, and tries to reach the stranger from every
// component that opens connections. The same attempts succeed with an unassigned address in the VPC's range, which
// shows that they could reach the stranger.
func TestAssignedAddresses(t *testing.T) {
	needNamespace(t)
	optional.Tool(t, "python3")
	optional.Tool(t, "curl")
	each(t, func(t *testing.T, l *lab) {
		ec2 := ec2v1.NewEC2Client(l.conn(t))
		endpoints, err := ec2.DescribeVpcEndpoints(t.Context(), &ec2v1.DescribeVpcEndpointsRequest{VpcEndpointIds: []string{l.endpoint}})
		must(t, err)
		interfaces, err := ec2.DescribeNetworkInterfaces(t.Context(), &ec2v1.DescribeNetworkInterfacesRequest{
			NetworkInterfaceIds: endpoints.GetVpcEndpoints()[0].GetNetworkInterfaceIds(),
		})
		must(t, err)
		eni := interfaces.GetNetworkInterfaces()[0]
		elastic, err := ec2.AllocateAddress(t.Context(), &ec2v1.AllocateAddressRequest{})
		must(t, err)
		const free = "172.31.200.200"
		s := newStranger(t, eni.GetPrivateIpAddress(), elastic.GetPublicIp(), free)
		l.deployFunction(t, "reach", "python3.12", "reach.py", nil)

		// Each attempt reports whether it got through.
		type attempt func(t *testing.T, address string) bool
		url := func(address string) string { return fmt.Sprintf("http://%s:%d/", address, s.port) }
		client := func(where ...string) attempt {
			return func(t *testing.T, address string) bool {
				r := l.exec(t, where, "", "python3", l.files()+"/reach.py", address, strconv.Itoa(s.port))
				if r.exit != 0 || r.stdout == "" && !strings.Contains(r.stderr, "simulated network") {
					t.Errorf("the program failed, or the command gave no reason: %+v", r)
				}
				return r.stdout != ""
			}
		}
		attempts := map[string]attempt{
			"client in the VPC":      client(l.vpc),
			"client on the internet": client("internet"),
			"client on premises":     client("onprem"),
			"function": func(t *testing.T, address string) bool {
				var worked string
				l.invoke(t, "reach", map[string]any{"address": address, "port": s.port}, &worked)
				return worked != ""
			},
			"edge and test invocation": func(t *testing.T, address string) bool { return l.integrationReaches(t, url(address)) },
		}
		for name, reaches := range attempts {
			for _, address := range []string{eni.GetPrivateIpAddress(), elastic.GetPublicIp()} {
				if reaches(t, address) {
					t.Errorf("%s: reached %s", name, address)
				}
			}
		}
		for _, address := range []string{eni.GetPrivateIpAddress(), elastic.GetPublicIp(), "[::ffff:" + elastic.GetPublicIp() + "]"} {
			script := `curl -sS -m 10 -x "$ALL_PROXY" "$0"; curl -sS -m 10 -p -x "$HTTPS_PROXY" "$0"`
			if r := l.exec(t, []string{"--proxy", l.vpc}, "", "sh", "-c", script, url(address)); !strings.Contains(r.stderr, "simulated network") {
				t.Errorf("proxy: %s: %+v", address, r)
			}
		}
		lookUp := func(name string) []string {
			return []string{"python3", "-c", "import socket; socket.gethostbyname('" + name + "')"}
		}
		l.forwardQueries(t, eni, s.port, map[string]string{"assigned.test": eni.GetPrivateIpAddress(), "free.test": free})
		l.exec(t, []string{l.vpc}, "", lookUp("db.assigned.test")...)
		if n := s.contacts.Load(); n != 0 {
			t.Errorf("the stranger was contacted %d times", n)
		}
		// The stranger never answers queries, so stop the lookup as soon as its query has arrived.
		lookup := l.begin(t, []string{l.vpc}, lookUp("db.free.test")...)
		poll.Until(t, "the query for an address that is not assigned has arrived", func() bool { return s.contacts.Load() > 0 })
		must(t, lookup.cmd.Process.Signal(syscall.SIGTERM))
		_ = lookup.cmd.Wait() // The signal makes it fail.
		for name, reaches := range attempts {
			if !reaches(t, free) {
				t.Errorf("%s: did not reach %s, which is not assigned", name, free)
			}
		}
	})
}

// integrationReaches reports whether a test invocation or an edge gets a response from a backend.
func (l *lab) integrationReaches(t *testing.T, backend string) bool {
	t.Helper()
	var api struct{ ID, RootResourceID string }
	must(t, l.call(t.Context(), "POST", "/restapis", map[string]any{"name": "backend"}, &api))
	defer func() { must(t, l.call(t.Context(), "DELETE", "/restapis/"+api.ID, nil, nil)) }()
	method := "/restapis/" + api.ID + "/resources/" + api.RootResourceID + "/methods/GET"
	must(t, l.call(t.Context(), "PUT", method, map[string]any{"authorizationType": "NONE"}, nil))
	must(t, l.call(t.Context(), "PUT", method+"/integration", map[string]any{"type": "HTTP_PROXY", "httpMethod": "GET", "uri": backend}, nil))
	must(t, l.call(t.Context(), "POST", "/restapis/"+api.ID+"/deployments", map[string]any{"stageName": "test"}, nil))
	var tested struct{ Body string }
	must(t, l.call(t.Context(), "POST", method, map[string]any{}, &tested))
	_, domain, _ := strings.Cut(l.host, ".")
	served := l.exec(t, []string{"internet"}, "", "curl", "-sS", "https://"+api.ID+"."+domain+"/test/")
	if served.exit != 0 || (served.stdout == strangersAnswer) != (tested.Body == strangersAnswer) {
		t.Errorf("%s: the edge answered %+v, and the test invocation %q", backend, served, tested.Body)
	}
	return served.stdout == strangersAnswer
}

// forwardQueries creates Resolver rules that send the VPC's queries for the given domains to the given addresses. The
// rules' outbound endpoint uses the subnet and security group of the network interface passed as beside.
func (l *lab) forwardQueries(t *testing.T, beside *ec2v1.NetworkInterface, port int, targets map[string]string) {
	t.Helper()
	resolver := resolverv1.NewRoute53ResolverClient(l.conn(t))
	outbound, err := resolver.CreateResolverEndpoint(t.Context(), &resolverv1.CreateResolverEndpointRequest{
		CreatorRequestId: new("outbound"),
		Direction:        new("OUTBOUND"),
		SecurityGroupIds: []string{beside.GetGroups()[0].GetGroupId()},
		IpAddresses:      []*resolverv1.IpAddressRequest{{SubnetId: beside.SubnetId}, {SubnetId: beside.SubnetId}},
	})
	must(t, err)
	for domain, address := range targets {
		rule, err := resolver.CreateResolverRule(t.Context(), &resolverv1.CreateResolverRuleRequest{
			CreatorRequestId:   &domain,
			RuleType:           new("FORWARD"),
			DomainName:         &domain,
			ResolverEndpointId: outbound.GetResolverEndpoint().Id,
			TargetIps:          []*resolverv1.TargetAddress{{Ip: &address, Port: new(int32(port))}},
		})
		must(t, err)
		_, err = resolver.AssociateResolverRule(t.Context(), &resolverv1.AssociateResolverRuleRequest{
			ResolverRuleId: rule.GetResolverRule().Id, VpcId: &l.vpc,
		})
		must(t, err)
	}
	must(t, l.call(t.Context(), "GET", "/restapis", nil, nil)) // waits for the DNS server
}
