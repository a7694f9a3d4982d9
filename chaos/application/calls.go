package application

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/reserves"
	"github.com/posternhq/postern/internal/pattern"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// A trace ends at the first function or server, because only the traffic shows what a program calls. The cluster records
// that traffic, and this file turns the record into calls. Each call is then traced like the client's own request.

const (
	// maxCalls and maxRoutesPerCall limit the work of one survey.
	maxCalls         = 64
	maxRoutesPerCall = 16
	// reportDelay is how long a program may take to report a flow to the cluster.
	reportDelay = 2 * time.Second
)

// caller is the place from which a program calls. Its lists are joined by commas, so that callers are comparable.
type caller struct{ client, subnet, securityGroups, routes string }

func callerOf(f *adminv1.Flow) caller {
	switch {
	case f.GetKind() == adminv1.FlowKind_FLOW_KIND_INVOCATION:
		return caller{client: f.GetName()}
	case strings.HasPrefix(f.GetClient(), "arn:"):
		// Lambda can run a function in any of its subnets.
		return caller{client: f.GetClient()}
	}
	return caller{f.GetClient(), f.GetSubnet(), strings.Join(f.GetSecurityGroups(), ","), strings.Join(f.GetRoutes(), ",")}
}

// call stands for all uses of one destination by one caller.
type call struct {
	// kind is a connection, a lookup to which no connection belongs, or an invocation. The caller of an invocation is
	// the function itself, and there is no destination.
	kind   adminv1.FlowKind
	caller caller
	// source is the caller's address.
	source string
	// host is a name, or the address if the caller has resolved no name.
	host, address string
	port          uint32
	// external is true if the connections leave the simulation.
	external bool
	// routes holds the requests that APIs and load balancers have served on the connections.
	routes []route
	// sawRequest is true if an API or a load balancer has reported any request, and tooManyRoutes if routes lacks some.
	sawRequest, tooManyRoutes bool
	// used is when the caller last made the call, and failed is when the call last met an outage.
	used, failed time.Time
	// lastError is the latest request that an API has failed to serve.
	lastError servedRequest
	// routine is true if the healthy application makes the call.
	routine bool

	// current and healthy hold one survey for each route, or a single survey if there is no route. healthy is from the
	// latest time without a fault, and lacks the routes that were found later.
	current, healthy []*survey
	// err is the reason why the latest trace has failed.
	err error
}

func (c *call) destination() string {
	if c.port == 0 {
		return c.host
	}
	return net.JoinHostPort(c.host, strconv.Itoa(int(c.port)))
}

// callRecord holds the calls that were seen since the client started.
type callRecord struct {
	calls []*call
	// awsCalls holds the regional AWS services that anybody has called, and anonymousAWSCalls those that were called by
	// anybody but a program or a function whose way out of its VPC is known.
	awsCalls, anonymousAWSCalls dependencyList
	// earlier holds the AWS calls that programs have made before the client started, until a trace reaches the program.
	earlier []*adminv1.Flow
	// incomplete says why calls may be missing, or is empty.
	incomplete string
	// began is when the client started. Earlier flows count only while they are open.
	began time.Time
	// readAt is when the cluster's record was last read, and tracedAt is when the calls were last traced.
	readAt, tracedAt time.Time
	// unattached holds the served requests whose connections the cluster may not have reported yet.
	unattached []servedRequest
}

// servedRequest is a request of the edges' feed, with the time at which it was read.
type servedRequest struct {
	*adminv1.ServedRequest
	at time.Time
}

// update reads the flows since the previous update.
func (r *callRecord) update(ctx context.Context, admin adminv1.AdminClient) error {
	now := time.Now()
	response, err := admin.ListFlows(ctx, &adminv1.ListFlowsRequest{WithinMs: (now.Sub(r.readAt) + reportDelay).Milliseconds()})
	switch status.Code(err) {
	case codes.OK:
	case codes.Unavailable:
		// The next update covers this time too.
		return nil
	case codes.PermissionDenied:
		r.incomplete = "the cluster does not list them: " + strings.TrimSuffix(status.Convert(err).Message(), ".")
		return nil
	default:
		return err
	}
	r.readAt = now
	if response.GetIncomplete() {
		r.incomplete = "a node has not responded, or the cluster's record is full"
	}
	// A lookup belongs to the connections to its name, so the connections come first.
	flows := response.GetFlows()
	slices.SortStableFunc(flows, func(a, b *adminv1.Flow) int { return cmp.Compare(a.GetKind(), b.GetKind()) })
	for _, f := range flows {
		used := now.Add(-time.Duration(f.GetUsedMsAgo()) * time.Millisecond)
		if used.Before(r.began) && f.GetOpen() == 0 {
			continue
		}
		for _, c := range r.callsOf(f) {
			c.used = later(c.used, used)
			if f.FailedMsAgo != nil {
				c.failed = later(c.failed, now.Add(-time.Duration(f.GetFailedMsAgo())*time.Millisecond))
			}
		}
	}
	r.unattached = slices.DeleteFunc(r.unattached, func(s servedRequest) bool { return r.attach(s) || now.Sub(s.at) > reportDelay })
	return nil
}

func callOf(f *adminv1.Flow) *call {
	c := &call{kind: f.GetKind(), caller: callerOf(f), source: f.GetSourceAddress(), external: f.GetExternal()}
	if c.kind == adminv1.FlowKind_FLOW_KIND_CONNECTION || c.kind == adminv1.FlowKind_FLOW_KIND_LOOKUP {
		c.host = cmp.Or(f.GetName(), f.GetAddress())
		c.address = f.GetAddress()
		c.port = f.GetPort()
	}
	return c
}

// callsOf returns the calls to which a flow belongs, and adds one if there is none.
func (r *callRecord) callsOf(f *adminv1.Flow) (found []*call) {
	if f.GetKind() == adminv1.FlowKind_FLOW_KIND_AWS_CALL {
		service := Dependency{Kind: awsServiceNoun, Name: f.GetName(), ID: f.GetName(), Region: f.GetRegion()}
		r.awsCalls.add(service)
		if f.GetClient() == "" {
			r.anonymousAWSCalls.add(service)
		}
		return nil
	}
	wanted := callOf(f)
	for _, c := range r.calls {
		switch {
		case c.caller != wanted.caller || c.host != wanted.host:
		case c.port == 0 && wanted.port != 0:
			// The first connection has followed the lookup.
			wanted.routine = c.routine
			*c = *wanted
			return []*call{c}
		case c.port == wanted.port || wanted.port == 0:
			found = append(found, c)
		}
	}
	if len(found) > 0 {
		return found
	}
	if len(r.calls) == maxCalls {
		r.incomplete = "there are more than " + strconv.Itoa(maxCalls)
		return nil
	}
	r.calls = append(r.calls, wanted)
	return []*call{wanted}
}

// addRequest records a request that an API or a load balancer has served, and reports whether it belongs to a known call.
func (r *callRecord) addRequest(request *adminv1.ServedRequest) bool {
	const maxUnattached = 10_000
	s := servedRequest{request, time.Now()}
	attached := r.attach(s)
	if !attached && request.GetUrl() != "" && len(r.unattached) < maxUnattached {
		r.unattached = append(r.unattached, s)
	}
	return attached
}

// attach adds a request to the calls that may have carried it, and reports whether there are any. A load balancer or a
// NAT device can hide the caller's address, so the host name decides if the address fits no call.
func (r *callRecord) attach(s servedRequest) bool {
	u, err := url.Parse(s.GetUrl())
	if err != nil {
		return false
	}
	var toHost, fromSource []*call
	for _, c := range r.calls {
		if !c.external && c.host != "" && strings.EqualFold(c.host, u.Hostname()) {
			toHost = append(toHost, c)
			if c.source == s.GetSourceAddress() {
				fromSource = append(fromSource, c)
			}
		}
	}
	if len(fromSource) == 0 {
		fromSource = toHost
	}
	for _, c := range fromSource {
		if c.kind == adminv1.FlowKind_FLOW_KIND_LOOKUP {
			// If several names have one address, the cluster can have recorded the connection under another name.
			c.kind = adminv1.FlowKind_FLOW_KIND_CONNECTION
			c.port = portOf(u)
		}
		c.addRequest(s)
	}
	return len(fromSource) > 0
}

func (c *call) addRequest(s servedRequest) {
	c.sawRequest = true
	if !s.GetSucceeded() {
		c.failed = later(c.failed, s.at)
	}
	if reserves.IsFailure(s.ServedRequest) && s.at.After(c.lastError.at) {
		c.lastError = s
	}
	seen := route{method: s.GetMethod(), url: s.GetUrl()}
	isRefused := !s.GetSucceeded() && !s.GetReachedBackend() && !s.GetIntegrationFailed()
	switch {
	case isRefused, slices.Contains(c.routes, seen):
	case len(c.routes) == maxRoutesPerCall:
		c.tooManyRoutes = true
	default:
		if len(c.routes) == 0 {
			c.healthy = nil
		}
		c.routes = append(c.routes, seen)
	}
}

// route is a method with a URL, which has {name} in place of each of an API's path parameters.
type route struct{ method, url string }

var pathParameter = pattern.Lazy(`\{[^}]*\}`)

// example returns a URL of the route. Any value of a path parameter leads to the same method.
func (r route) example() string { return pathParameter().ReplaceAllString(r.url, "1") }

// matches reports whether a request belongs to the route.
func (r route) matches(method, target string) bool {
	target, _, _ = strings.Cut(target, "?")
	parts := strings.Split(strings.TrimSuffix(target, "/"), "/")
	template := strings.Split(strings.TrimSuffix(r.url, "/"), "/")
	for i, part := range template {
		switch {
		case i == len(parts):
			return false
		case strings.HasSuffix(part, "+}"):
			return r.method == method
		case part != parts[i] && !pathParameter().MatchString(part):
			return false
		}
	}
	return r.method == method && len(parts) == len(template)
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
