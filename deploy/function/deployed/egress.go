package deployed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/servicecall"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/vpc/flow"
	"github.com/posternhq/postern/internal/vpc/intercept"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// decideTimeout limits one attempt to get the cluster's decision.
const decideTimeout = 3 * time.Second

// egressGuard applies the cluster's decision to the traffic by which a function leaves one subnet of its VPC: requests to
// AWS's services, and connections to public addresses.
type egressGuard struct {
	// ctx carries the function's account and region, and ends when the function is unloaded.
	ctx      context.Context
	runner   *Runner
	function *loadedRevision
	// arn includes the function's version or alias.
	arn    string
	subnet string
	flows  *flow.Reporter
	// services passes a request to the cluster.
	services http.Handler
	names    *foreignNames
}

var errNoWayOut = errors.New("the function has no way out of its VPC")

// wrapRouter returns a router that stops the connections which cannot leave the VPC. It sends connections for the
// cluster's API to listeners, because only a request shows which service the function calls.
func (e *egressGuard) wrapRouter(listeners *vpcclient.Services, route router) router {
	return func(network string, to netip.AddrPort) (intercept.Route, bool, error) {
		address := to.Addr().Unmap()
		if network != "tcp" {
			return route(network, to)
		}
		if services := e.runner.services; services.isCluster(e.ctx, netip.AddrPortFrom(address, to.Port())) {
			return services.routeTo(listeners), true, nil
		}
		r, simulated, err := route(network, to)
		if err != nil || r.To == listeners.HTTP || r.To == listeners.HTTPS || simulated && to.Port() == portDNS {
			return r, simulated, err
		}
		// The names of public APIs resolve to loopback.
		public := address.IsLoopback() && simulated || address.IsGlobalUnicast() && !address.IsPrivate()
		if !public {
			return r, simulated, nil
		}
		// An outage does not refuse a connection. An edge or the record of flows leaves it without a response.
		if decision := e.requestDecision(address.String(), int32(to.Port())); decision.GetStopped() && !decision.GetOutage() {
			return intercept.Route{}, false, errNoWayOut
		}
		return r, simulated, nil
	}
}

// ServeHTTP passes a request for an AWS service to the cluster. If the function cannot reach the service, the request
// gets no response, so that it times out as on AWS.
func (e *egressGuard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host, port := servicecall.Destination(r, strings.Split(e.arn, ":")[3])
	decision := e.requestDecision(host, port)
	// The decision covers the whole way out, so the record needs no place in the VPC.
	call := flow.ToService(flow.Client{Name: e.arn}, host, port)
	e.flows.Use(call)
	if decision.GetOutage() {
		e.flows.Fail(call)
	}
	if decision.GetStopped() {
		// The server notices that the client has disconnected only after the body has been read.
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	}
	r.Header.Set(servicehost.OriginHeader, decision.GetOrigin())
	e.services.ServeHTTP(w, r)
}

// requestDecision asks the cluster about a connection, and writes the reason for a failure to the function's log.
func (e *egressGuard) requestDecision(host string, port int32) *adminv1.RouteFunctionCallResponse {
	ask := func(ctx context.Context) (*adminv1.RouteFunctionCallResponse, error) {
		return e.runner.admin.RouteFunctionCall(ctx, &adminv1.RouteFunctionCallRequest{
			Function: e.arn,
			Subnet:   e.subnet,
			Host:     host,
			Port:     port,
		})
	}
	decision, err := liveness.Ask(e.ctx, &e.runner.egressBreaker, refreshTimeout, ask)
	if liveness.IsUnavailable(err) {
		decision, err = liveness.Ask(vpcclient.Stale(e.ctx), &e.runner.staleEgressBreaker, decideTimeout, ask)
	}
	destination := net.JoinHostPort(host, strconv.Itoa(int(port)))
	if err != nil {
		// A function keeps its access to the internet during an outage, if it had that access before. In strict mode,
		// a request to a service must not evade the policy of an endpoint.
		known := e.function.execution.Load()
		stopped := known.GetStrict() && (known.GetIsolation() != "" || servicehost.IsAWS(host))
		e.function.warn(fmt.Sprintf("the cluster could not check the connection from %s to %s: %v", e.subnet, destination, err))
		return &adminv1.RouteFunctionCallResponse{Stopped: stopped}
	}
	switch reason := decision.GetReason(); {
	case decision.GetStopped():
		if e.function.record != nil && !decision.GetOutage() {
			e.recordStop(host, port, reason)
		}
		e.function.warn(fmt.Sprintf("the connection from %s to %s is stopped: %s", e.subnet, destination, reason))
	case reason != "":
		e.function.warnOnce(fmt.Sprintf("the connection from %s to %s would be stopped on AWS: %s", e.subnet, destination, reason))
	}
	return decision
}

// recordStop records that a connection cannot leave the VPC. That proves nothing if the host may have another address
// on AWS, which the function can reach.
func (e *egressGuard) recordStop(host string, port int32, reason string) {
	name := e.names.of(host)
	destination := net.JoinHostPort(name, strconv.Itoa(int(port)))
	if mayBePrivate(name) || name != host && e.mayReachChosenAddresses() {
		e.function.record.addHindrance("tried to reach " + destination)
		return
	}
	e.function.record.addBlocked(destination, reason)
}

// mayReachChosenAddresses reports whether a security group of the function lists public addresses that it may reach.
func (e *egressGuard) mayReachChosenAddresses() bool {
	ctx, cancel := context.WithTimeout(e.ctx, decideTimeout)
	defer cancel()
	request := &ec2v1.DescribeSecurityGroupsRequest{GroupIds: e.function.session.function.GetVpcConfig().GetSecurityGroupIds()}
	response, err := ec2v1.NewEC2Client(e.runner.cfg.Conn).DescribeSecurityGroups(ctx, request)
	for _, group := range response.GetSecurityGroups() {
		for _, rule := range group.GetIpPermissionsEgress() {
			if slices.ContainsFunc(rule.GetIpRanges(), isPartOfInternet) {
				return true
			}
		}
	}
	return err != nil
}

func isPartOfInternet(r *ec2v1.IpRange) bool {
	prefix, err := netip.ParsePrefix(r.GetCidrIp())
	return err == nil && prefix.Addr().IsGlobalUnicast() && !prefix.Addr().IsPrivate()
}
