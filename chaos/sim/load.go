package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/history"
	clients "github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

const (
	region = "us-west-2"
	// requestTimeout is how long a client waits for an answer.
	requestTimeout = calls.RequestTimeout
	// maxInFlight limits the number of concurrent operations of one client.
	maxInFlight = 64
	// maxRetained is a limit that keeps the simulated state small. Clients delete the APIs that they created
	// once there are 10, and delete an API's oldest deployment once the API has more than 10.
	maxRetained = 10
	// registerCount is the number of APIs whose description field the clients write and read, as registers for
	// the linearizability check. A simulation has fewer operations than a real run, so it needs fewer
	// registers to cause contention.
	registerCount = 6
)

// load models the clients of package chaos/load, and writes the same history lines. It calls services and
// handlers directly instead of opening connections.
type load struct {
	*cluster
	checkers *check.Checkers
	p        *process
	rate     float64
	settings *adminv1.Settings
	// activeUntil is the time until which the clients send requests. After that they go idle, so that the
	// simulation can skip time.
	activeUntil time.Duration
	resumed     chan struct{}
	// inFlight counts the operations in flight.
	inFlight int

	registers []string
	shop      shopAPI
	gate      gateAPIs
	private   privateAPI
	lifetime  clients.DNSLimits
	rechecker *clients.DNSBarrierChecker
	aliases   []alias
	// nextAlias is the index of the next alias to change.
	nextAlias int
	// created contains the names of the APIs that clients have created.
	created []string
	// deployed contains the deployments of each API, oldest first.
	deployed map[string][]string
	// associating is true while a client is changing an API's association with the VPC endpoint, so that
	// only one client does so at a time.
	associating bool
	// settled is true if all edges were found to have the newest version after the clients went idle.
	// Virtual time may be skipped only then.
	settled bool
	// hashers contains the cached state hash of each node.
	hashers map[string]*stateHasher
}

// client is a load client that repeatedly sends operations to one member of the cluster.
type client struct {
	name      string
	target    *member
	random    *rand.Rand
	freeSlots int
	do        func(ctx context.Context, c *client, n int)
}

// conn is a client's connection to a node.
func (l *load) conn(m *member) grpc.ClientConnInterface { return grpcChannel{l.cluster, l.p, m.name} }

func (l *load) gatewayClient(m *member) apigatewayv1.ApiGatewayClient {
	return apigatewayv1.NewApiGatewayClient(l.conn(m))
}

// keepActive keeps the clients sending requests for the duration d. Without it the clients go idle, which lets
// the simulation fast-forward its virtual clock.
func (l *load) keepActive(d time.Duration) {
	l.settled = false
	l.activeUntil = max(l.activeUntil, l.world.now()+d)
	close(l.resumed)
	l.resumed = make(chan struct{})
}

func (l *load) isIdle() bool { return l.world.now() > l.activeUntil }

// startClients starts the clients, which end with ctx.
func (l *load) startClients(ctx context.Context, seed uint64) *sched.Group {
	group := sched.NewGroup(l.p, 16*len(l.members)+4)
	for _, m := range l.members {
		add := func(kind string, do func(context.Context, *client, int)) {
			name := kind + "@" + m.name
			from := seed
			for _, r := range name {
				from = from*31 + uint64(r)
			}
			c := &client{name: name, target: m, random: rand.New(rand.NewPCG(from, 1)), freeSlots: maxInFlight, do: do}
			group.Go(func() { l.runClient(ctx, c) })
		}
		switch m.role {
		case fault.Node:
			add("writer", l.writeRandomRegister)
			add("reader", l.readRandomRegister)
			add("creator", l.createAPIAndRetry)
			add("deployer", l.maybeRedeployShopAPI)
			add("governor", l.maybeDeployNextPolicies)
			add("associator", l.toggleEndpointAssociation)
		case fault.Edge:
			add("invoker", l.invokeShopAPI)
			add("guest", l.invokePolicyAPI)
			add("forger", l.sendForgedRequest)
			add("insister", l.maybeInvokeWithMinVersion)
			add("visitor", l.invokePrivateAPI)
		default:
			add("resolver", l.resolveSampleName)
			add("follower", l.resolveChangingName)
		}
	}
	group.Go(func() { l.observeCluster(ctx) })
	group.Go(func() { l.runBarrierWaits(ctx) })
	group.Go(func() { l.runDNSBarrierChecker(ctx) })
	return group
}

// runClient starts a client's operations at a fixed rate, without waiting for earlier responses.
func (l *load) runClient(ctx context.Context, c *client) {
	every := time.Duration(float64(time.Second) / l.rate)
	// Stagger the clients' start times.
	l.p.Wait(ctx, time.Duration(c.random.Int64N(int64(every))))
	begun := 0
	ended := make(chan struct{}, maxInFlight)
	for n := 0; ctx.Err() == nil; n++ {
		l.p.Wait(ctx, every)
		if l.isIdle() {
			l.p.Wait(ctx, sched.Forever, l.resumed)
		}
		if c.freeSlots == 0 || ctx.Err() != nil {
			continue
		}
		c.freeSlots--
		begun++
		l.inFlight++
		l.p.Go(func() {
			defer func() { c.freeSlots++; l.inFlight--; ended <- struct{}{} }()
			one, cancel := sched.WithTimeout(context.Background(), l.p, requestTimeout, nil)
			defer cancel()
			c.do(one, c, n)
		})
		for len(ended) > 0 {
			<-ended
			begun--
		}
	}
	for ; begun > 0; begun-- {
		l.p.Wait(context.Background(), sched.Forever, ended)
	}
}

// classifyError classifies an error as an AWS client would, by whether its status is 4xx or 5xx.
func classifyError(err error) history.Outcome {
	switch status.Code(err) {
	case codes.OK:
		return history.OK
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unknown, codes.Internal, codes.DataLoss:
		return history.Unknown
	}
	return history.Refused
}

func setOutcome(line *history.Line, header metadata.MD, err error) {
	line.Outcome = classifyError(err)
	if err != nil {
		line.Error = err.Error()
		return
	}
	if v := header.Get(envelope.Version); len(v) > 0 {
		line.Version, _ = strconv.ParseUint(v[len(v)-1], 10, 64)
	}
}

func patchOperations(op, path, value string) []*awsv1.PatchOperation {
	return []*awsv1.PatchOperation{{Op: &op, Path: &path, Value: &value}}
}

func (l *load) writeRandomRegister(ctx context.Context, c *client, n int) {
	// If writes kept step with the requests to edges, no request would show what happens right after a commit.
	l.p.Wait(ctx, time.Duration(c.random.Float64()*float64(time.Second)/max(l.rate, 1)))
	key := l.registers[c.random.IntN(registerCount)]
	line := history.Line{Kind: history.Write, Client: c.name, Target: c.target.name, Key: key, Value: fmt.Sprintf("%s-%d", c.name, n)}
	answered := l.recorder.BeginCall(line)
	var header metadata.MD
	request := &apigatewayv1.UpdateRestApiRequest{RestApiId: key, PatchOperations: patchOperations("replace", "/description", line.Value)}
	_, err := l.gatewayClient(c.target).UpdateRestApi(ctx, request, grpc.Header(&header))
	answered(func(line *history.Line) { setOutcome(line, header, err) })
	if err != nil && l.checkers.AwaitsWrite() {
		// The clients must not rest until the next writes show whether the cluster is stuck.
		l.keepActive(requestTimeout)
	}
}

func (l *load) readRandomRegister(ctx context.Context, c *client, _ int) {
	l.readRegister(ctx, c, l.registers[c.random.IntN(registerCount)])
}

func (l *load) readRegister(ctx context.Context, c *client, key string) {
	answered := l.recorder.BeginCall(history.Line{Kind: history.Read, Client: c.name, Target: c.target.name, Key: key})
	var header metadata.MD
	got, err := l.gatewayClient(c.target).GetRestApi(ctx, &apigatewayv1.GetRestApiRequest{RestApiId: key}, grpc.Header(&header))
	answered(func(line *history.Line) {
		setOutcome(line, header, err)
		line.Value = got.GetDescription()
	})
}

// createAPIAndRetry creates an API and then retries the same request, as an SDK does after losing a response. The
// retry goes to a random node.
func (l *load) createAPIAndRetry(ctx context.Context, c *client, n int) {
	if n%10 != 0 {
		return
	}
	token := fmt.Sprintf("%s-%d", c.name, n)
	for _, node := range []*member{c.target, l.byName[l.nodes[c.random.IntN(len(l.nodes))]]} {
		answered := l.recorder.BeginCall(history.Line{Kind: history.Once, Client: c.name, Target: node.name, Key: token})
		var header metadata.MD
		out := metadata.NewOutgoingContext(ctx, metadata.Pairs(envelope.Invocation, token))
		made, err := l.gatewayClient(node).CreateRestApi(out, &apigatewayv1.CreateRestApiRequest{Name: &token}, grpc.Header(&header))
		answered(func(line *history.Line) {
			setOutcome(line, header, err)
			line.Value = made.GetId()
		})
	}
	l.created = append(l.created, token)
	if len(l.created) >= maxRetained {
		// Ignore the error. On failure, the APIs' names stay in l.created, so the next call of recordAndDeleteCreated
		// records and deletes those APIs.
		_ = l.recordAndDeleteCreated(ctx, c.target)
	}
}

// recordAndDeleteCreated records the result of each create, and then deletes the created APIs. This keeps the state
// small, so that the cost of a run stays proportional to its length.
func (l *load) recordAndDeleteCreated(ctx context.Context, node *member) error {
	created := l.created
	l.created = nil
	found := map[string][]string{}
	began := l.recorder.Now()
	var header metadata.MD
	limit := int32(500)
	for position := (*string)(nil); ; {
		request := &apigatewayv1.GetRestApisRequest{Limit: &limit, Position: position}
		page, err := l.gatewayClient(node).GetRestApis(ctx, request, grpc.Header(&header))
		if err != nil {
			l.created = append(l.created, created...)
			return fmt.Errorf("list what was created: %w", err)
		}
		for _, item := range page.GetItem() {
			found[item.GetName()] = append(found[item.GetName()], item.GetId())
		}
		if position = page.Position; position == nil {
			break
		}
	}
	for _, token := range created {
		line := history.Line{Kind: history.List, Target: node.name, Key: token, Values: found[token], Call: began, Return: l.recorder.Now()}
		setOutcome(&line, header, nil)
		l.recorder.Add(line)
	}
	for _, token := range created {
		for _, id := range found[token] {
			_, _ = l.gatewayClient(node).DeleteRestApi(ctx, &apigatewayv1.DeleteRestApiRequest{RestApiId: id})
		}
	}
	return nil
}

// responseHeader returns a response header. The response was never serialized, so its header names are not
// canonicalized.
func responseHeader(resp *httptest.ResponseRecorder, name string) string {
	return strings.Join(resp.Header()[name], "")
}

var errNoAnswer = errors.New("no answer")

// getFromEdge sends a request to an edge. The addresses are the loopback addresses that a real run would use.
func (l *load) getFromEdge(
	ctx context.Context, m *member, from, to netip.Addr, host string, header http.Header,
) (*httptest.ResponseRecorder, error) {
	link := l.network.connect(l.p, m.process)
	if link == nil {
		l.p.Wait(ctx, minLatency)
		return nil, errUnreachable
	}
	var got *httptest.ResponseRecorder
	served := m.edge
	if err := l.roundTrip(ctx, link, headerBytes, func(context.Context) { got = served.serve(from, to, host, header) }); err != nil {
		return nil, err
	}
	if got == nil {
		return nil, errNoAnswer
	}
	return got, nil
}

func (l *load) invokeShopAPI(ctx context.Context, c *client, _ int) {
	answered := l.recorder.BeginCall(history.Line{Kind: history.Invoke, Client: c.name, Target: c.target.name,
		Key: "deployment/" + l.shop.id})
	resp, err := l.getFromEdge(ctx, c.target, publicClientAddr, netip.Addr{}, l.shop.id+".execute-api."+region+".amazonaws.com", nil)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		line.Version, _ = strconv.ParseUint(responseHeader(resp, envelope.Version), 10, 64)
		var said struct{ Number string }
		switch _ = json.Unmarshal(resp.Body.Bytes(), &said); {
		case resp.Code == http.StatusOK:
			line.Outcome, line.Values = history.OK, []string{resp.Header().Get("x-number"), said.Number}
		case resp.Code/100 == 4:
			line.Outcome, line.Error = history.Refused, resp.Body.String()
		default:
			line.Outcome, line.Error = history.Failed, fmt.Sprintf("%d %s", resp.Code, resp.Body.String())
		}
	})
}

// invokePolicyAPI calls the two gate APIs in turn, and records whether the request was allowed.
func (l *load) invokePolicyAPI(ctx context.Context, c *client, n int) {
	api := l.gate.ids[n%2]
	answered := l.recorder.BeginCall(history.Line{Kind: history.Enter, Client: c.name, Target: c.target.name, Key: "policy/" + api})
	resp, err := l.getFromEdge(ctx, c.target, publicClientAddr, netip.Addr{}, api+".execute-api."+region+".amazonaws.com", nil)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		line.Version, _ = strconv.ParseUint(responseHeader(resp, envelope.Version), 10, 64)
		switch resp.Code {
		case http.StatusOK:
			line.Outcome, line.Value = history.OK, history.Allowed
		case http.StatusForbidden:
			line.Outcome, line.Value = history.OK, history.Denied
		default:
			line.Outcome, line.Error = history.Failed, fmt.Sprintf("%d %s", resp.Code, resp.Body.String())
		}
	})
}

// publicClientAddr is the source address of clients that are outside every VPC.
var publicClientAddr = netip.MustParseAddr("127.0.0.1")

// sendForgedRequest calls the private API from outside every VPC, and claims to come from within.
func (l *load) sendForgedRequest(ctx context.Context, c *client, n int) {
	if n%5 != 0 {
		return
	}
	answered := l.recorder.BeginCall(history.Line{Kind: history.Forge, Client: c.name, Target: c.target.name, Key: l.private.api})
	resp, err := l.getFromEdge(ctx, c.target, publicClientAddr, netip.Addr{}, l.private.host(), http.Header{
		"X-Forwarded-For": {"10.0.0.5"}, "X-Amzn-Vpce-Id": {l.private.endpoint}, "X-Amzn-Vpc-Id": {"vpc-0123456789abcdef0"},
		"X-Apigw-Api-Id": {l.private.api}, "X-Postern-Source-Vpce": {l.private.endpoint},
	})
	answered(func(line *history.Line) {
		switch {
		case err != nil:
			line.Outcome, line.Error = history.Failed, err.Error()
		case resp.Code == http.StatusOK:
			line.Outcome = history.OK
		default:
			line.Outcome = history.Refused
		}
	})
}

// invokePrivateAPI calls the private API from its VPC. Any edge may respond, because all edges listen on the
// endpoint's address, and the kernel chooses one.
func (l *load) invokePrivateAPI(ctx context.Context, c *client, _ int) {
	answered := l.recorder.BeginCall(history.Line{Kind: history.Invoke, Client: c.name, Target: history.Edges,
		Key: "private/" + l.private.api})
	var listening []*member
	for _, m := range l.members {
		if m.edge != nil && m.edge.edge.Table() != nil {
			listening = append(listening, m)
		}
	}
	var resp *httptest.ResponseRecorder
	err := errUnreachable
	if len(listening) > 0 {
		resp, err = l.getFromEdge(ctx, listening[c.random.IntN(len(listening))], l.private.clientAddr, l.private.eni, l.private.host(), nil)
	} else {
		l.p.Wait(ctx, minLatency)
	}
	answered(func(line *history.Line) {
		switch {
		case err != nil:
			line.Outcome, line.Error = history.Failed, err.Error()
		case resp.Code == http.StatusOK:
			line.Outcome = history.OK
		case resp.Code/100 == 4:
			line.Outcome, line.Error = history.Refused, resp.Body.String()
		default:
			line.Outcome, line.Error = history.Failed, fmt.Sprintf("%d %s", resp.Code, resp.Body.String())
		}
	})
}

// resolveSampleName queries a DNS server for three kinds of API names: permanent names, names that are added and
// removed, and names that never existed.
func (l *load) resolveSampleName(ctx context.Context, c *client, n int) {
	name := l.shop.id + ".execute-api." + region + ".amazonaws.com"
	switch n % 8 {
	case 1:
		name = "nosuchapi0.execute-api." + region + ".amazonaws.com"
	case 2:
		name = l.aliasHost(l.aliases[c.random.IntN(len(l.aliases))])
	case 3, 4, 5, 6:
		// Query this name often enough that it stays cached.
		name = l.aliasHost(l.aliases[0])
	}
	l.resolveAndRecord(ctx, c, name)
}

// resolveChangingName queries the names that the load adds and removes, to see when each change becomes visible.
func (l *load) resolveChangingName(ctx context.Context, c *client, n int) {
	// A simulated client runs far fewer operations per second than a real one, so each operation makes several
	// queries.
	const queries = 8
	for i := range queries {
		if i == 0 || i%2 == 1 {
			l.resolveAndRecord(ctx, c, l.aliasHost(l.aliases[clients.ChangingNameIndex(queries*n+i, l.nextAlias)]))
		}
	}
}

func (l *load) resolveAndRecord(ctx context.Context, c *client, name string) {
	answered := l.recorder.BeginCall(history.Line{Kind: history.Resolve, Client: c.name, Target: c.target.name, Key: name})
	ctx, cancel := sched.WithTimeout(ctx, l.p, 2*time.Second, nil)
	defer cancel()
	var address string
	var ttl uint32
	var ok bool
	err := errUnreachable
	if link := l.network.connect(l.p, c.target.process); link != nil {
		served := c.target.dns
		err = l.roundTrip(ctx, link, headerBytes, func(context.Context) {
			address, ttl, ok = queryResolver(served.handler, name, publicClientAddr)
		})
	}
	answered(func(line *history.Line) {
		switch {
		case err != nil:
			line.Outcome, line.Error = history.Failed, err.Error()
		case !ok:
			line.Outcome, line.Error = history.Failed, "server misbehaving"
		default:
			line.Outcome = history.OK
			line.Value = address
			line.TTL = ttl
		}
	})
}
