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
	// patience is how long a client waits for an answer.
	patience = calls.Patience
	// inFlight limits the number of concurrent operations of one client.
	inFlight = 64
	// enough is a limit that keeps the simulated state small. Clients delete the APIs that they created
	// once there are 10, and delete an API's oldest deployment once the API has more than 10.
	enough = 10
	// registers is the number of APIs whose description field the clients write and read, as registers for
	// the linearizability check. A simulation has fewer operations than a real run, so it needs fewer
	// registers to cause contention.
	registers = 6
)

// load models the clients of package chaos/load, and writes the same history lines. It calls services and
// handlers directly instead of opening connections.
type load struct {
	*cluster
	p        *process
	rate     float64
	settings *adminv1.Settings
	// awake is the time until which the clients send requests. After that they go idle, so that the
	// simulation can skip time.
	awake   time.Duration
	resumed chan struct{}
	// busy counts the operations in flight.
	busy int

	registers []string
	shop      shop
	gate      gate
	private   private
	lifetime  clients.Lifetime
	rechecker *clients.Rechecker
	aliases   []alias
	// next is the index of the next alias to change.
	next int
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
	// hashed contains the cached state hash of each node.
	hashed map[string]*hashed
}

// client is a load client that repeatedly sends operations to one member of the cluster.
type client struct {
	name   string
	at     *member
	random *rand.Rand
	free   int
	do     func(ctx context.Context, c *client, n int)
}

// conn is a client's connection to a node.
func (l *load) conn(m *member) grpc.ClientConnInterface { return channel{l.cluster, l.p, m.name} }

func (l *load) gateway(m *member) apigatewayv1.ApiGatewayClient {
	return apigatewayv1.NewApiGatewayClient(l.conn(m))
}

// stir keeps the clients sending requests for the duration d. Without it the clients go idle, which lets
// the simulation fast-forward its virtual clock.
func (l *load) stir(d time.Duration) {
	l.settled = false
	l.awake = max(l.awake, l.world.now()+d)
	close(l.resumed)
	l.resumed = make(chan struct{})
}

func (l *load) rests() bool { return l.world.now() > l.awake }

// run starts the clients, which end with ctx.
func (l *load) run(ctx context.Context, seed uint64) *sched.Group {
	group := sched.NewGroup(l.p, 16*len(l.members)+4)
	for _, m := range l.members {
		add := func(kind string, do func(context.Context, *client, int)) {
			name := kind + "@" + m.name
			from := seed
			for _, r := range name {
				from = from*31 + uint64(r)
			}
			c := &client{name: name, at: m, random: rand.New(rand.NewPCG(from, 1)), free: inFlight, do: do}
			group.Go(func() { l.pace(ctx, c) })
		}
		switch m.role {
		case fault.Node:
			add("writer", l.write)
			add("reader", l.read)
			add("creator", l.create)
			add("deployer", l.deploy)
			add("governor", l.govern)
			add("associator", l.associate)
		case fault.Edge:
			add("invoker", l.invoke)
			add("guest", l.enter)
			add("forger", l.forge)
			add("insister", l.insist)
			add("visitor", l.visit)
		default:
			add("resolver", l.resolve)
			add("follower", l.followNames)
		}
	}
	group.Go(func() { l.observe(ctx) })
	group.Go(func() { l.waits(ctx) })
	group.Go(func() { l.recheck(ctx) })
	return group
}

// pace starts a client's operations at a fixed rate, without waiting for earlier responses.
func (l *load) pace(ctx context.Context, c *client) {
	every := time.Duration(float64(time.Second) / l.rate)
	// Stagger the clients' start times.
	l.p.Wait(ctx, time.Duration(c.random.Int64N(int64(every))))
	begun := 0
	ended := make(chan struct{}, inFlight)
	for n := 0; ctx.Err() == nil; n++ {
		l.p.Wait(ctx, every)
		if l.rests() {
			l.p.Wait(ctx, sched.Forever, l.resumed)
		}
		if c.free == 0 || ctx.Err() != nil {
			continue
		}
		c.free--
		begun++
		l.busy++
		l.p.Go(func() {
			defer func() { c.free++; l.busy--; ended <- struct{}{} }()
			one, cancel := sched.WithTimeout(context.Background(), l.p, patience, nil)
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

// outcome classifies an error as an AWS client would, by whether its status is 4xx or 5xx.
func outcome(err error) history.Outcome {
	switch status.Code(err) {
	case codes.OK:
		return history.OK
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Unknown, codes.Internal, codes.DataLoss:
		return history.Unknown
	}
	return history.Refused
}

func ended(line *history.Line, header metadata.MD, err error) {
	line.Outcome = outcome(err)
	if err != nil {
		line.Error = err.Error()
		return
	}
	if v := header.Get(envelope.Version); len(v) > 0 {
		line.Version, _ = strconv.ParseUint(v[len(v)-1], 10, 64)
	}
}

func patch(op, path, value string) []*awsv1.PatchOperation {
	return []*awsv1.PatchOperation{{Op: &op, Path: &path, Value: &value}}
}

func (l *load) write(ctx context.Context, c *client, n int) {
	key := l.registers[c.random.IntN(registers)]
	line := history.Line{Kind: history.Write, Client: c.name, Target: c.at.name, Key: key, Value: fmt.Sprintf("%s-%d", c.name, n)}
	answered := l.record.Call(line)
	var header metadata.MD
	request := &apigatewayv1.UpdateRestApiRequest{RestApiId: key, PatchOperations: patch("replace", "/description", line.Value)}
	_, err := l.gateway(c.at).UpdateRestApi(ctx, request, grpc.Header(&header))
	answered(func(line *history.Line) { ended(line, header, err) })
}

func (l *load) read(ctx context.Context, c *client, _ int) {
	l.readRegister(ctx, c, l.registers[c.random.IntN(registers)])
}

func (l *load) readRegister(ctx context.Context, c *client, key string) {
	answered := l.record.Call(history.Line{Kind: history.Read, Client: c.name, Target: c.at.name, Key: key})
	var header metadata.MD
	got, err := l.gateway(c.at).GetRestApi(ctx, &apigatewayv1.GetRestApiRequest{RestApiId: key}, grpc.Header(&header))
	answered(func(line *history.Line) {
		ended(line, header, err)
		line.Value = got.GetDescription()
	})
}

// create creates an API and then retries the same request, as an SDK does after losing a response. The
// retry goes to a random node.
func (l *load) create(ctx context.Context, c *client, n int) {
	if n%10 != 0 {
		return
	}
	token := fmt.Sprintf("%s-%d", c.name, n)
	for _, node := range []*member{c.at, l.byName[l.nodes[c.random.IntN(len(l.nodes))]]} {
		answered := l.record.Call(history.Line{Kind: history.Once, Client: c.name, Target: node.name, Key: token})
		var header metadata.MD
		out := metadata.NewOutgoingContext(ctx, metadata.Pairs(envelope.Invocation, token))
		made, err := l.gateway(node).CreateRestApi(out, &apigatewayv1.CreateRestApiRequest{Name: &token}, grpc.Header(&header))
		answered(func(line *history.Line) {
			ended(line, header, err)
			line.Value = made.GetId()
		})
	}
	l.created = append(l.created, token)
	if len(l.created) >= enough {
		// Ignore the error. On failure, the APIs' names stay in l.created, so the next call of list records
		// and deletes those APIs.
		_ = l.list(ctx, c.at)
	}
}

// list records the result of each create, and then deletes the created APIs. This keeps the state small, so
// that the cost of a run stays proportional to its length.
func (l *load) list(ctx context.Context, node *member) error {
	created := l.created
	l.created = nil
	found := map[string][]string{}
	began := l.record.Now()
	var header metadata.MD
	limit := int32(500)
	for position := (*string)(nil); ; {
		request := &apigatewayv1.GetRestApisRequest{Limit: &limit, Position: position}
		page, err := l.gateway(node).GetRestApis(ctx, request, grpc.Header(&header))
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
		line := history.Line{Kind: history.List, Target: node.name, Key: token, Values: found[token], Call: began, Return: l.record.Now()}
		ended(&line, header, nil)
		l.record.Add(line)
	}
	for _, token := range created {
		for _, id := range found[token] {
			_, _ = l.gateway(node).DeleteRestApi(ctx, &apigatewayv1.DeleteRestApiRequest{RestApiId: id})
		}
	}
	return nil
}

// header returns a response header. The response was never serialized, so its header names are not
// canonicalized.
func header(resp *httptest.ResponseRecorder, name string) string {
	return strings.Join(resp.Header()[name], "")
}

var errNoAnswer = errors.New("no answer")

// get sends a request to an edge. The addresses are the loopback addresses that a real run would use.
func (l *load) get(
	ctx context.Context, m *member, from, to netip.Addr, host string, header http.Header,
) (*httptest.ResponseRecorder, error) {
	link := l.network.connect(l.p, m.process)
	if link == nil {
		l.p.Wait(ctx, nearest)
		return nil, errUnreachable
	}
	var got *httptest.ResponseRecorder
	served := m.edge
	if err := l.exchange(ctx, link, overhead, func(context.Context) { got = served.serve(from, to, host, header) }); err != nil {
		return nil, err
	}
	if got == nil {
		return nil, errNoAnswer
	}
	return got, nil
}

func (l *load) invoke(ctx context.Context, c *client, _ int) {
	answered := l.record.Call(history.Line{Kind: history.Invoke, Client: c.name, Target: c.at.name, Key: "deployment/" + l.shop.id})
	resp, err := l.get(ctx, c.at, internet, netip.Addr{}, l.shop.id+".execute-api."+region+".amazonaws.com", nil)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		line.Version, _ = strconv.ParseUint(header(resp, envelope.Version), 10, 64)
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

// enter calls the two gate APIs in turn, and records whether the request was allowed.
func (l *load) enter(ctx context.Context, c *client, n int) {
	api := l.gate.ids[n%2]
	answered := l.record.Call(history.Line{Kind: history.Enter, Client: c.name, Target: c.at.name, Key: "policy/" + api})
	resp, err := l.get(ctx, c.at, internet, netip.Addr{}, api+".execute-api."+region+".amazonaws.com", nil)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		line.Version, _ = strconv.ParseUint(header(resp, envelope.Version), 10, 64)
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

// internet is the source address of clients that are outside every VPC.
var internet = netip.MustParseAddr("127.0.0.1")

// forge calls the private API from outside every VPC, and claims to come from within.
func (l *load) forge(ctx context.Context, c *client, n int) {
	if n%5 != 0 {
		return
	}
	answered := l.record.Call(history.Line{Kind: history.Forge, Client: c.name, Target: c.at.name, Key: l.private.api})
	resp, err := l.get(ctx, c.at, internet, netip.Addr{}, l.private.name(), http.Header{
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

// visit calls the private API from its VPC. Any edge may respond, because all edges listen on the
// endpoint's address, and the kernel chooses one.
func (l *load) visit(ctx context.Context, c *client, _ int) {
	answered := l.record.Call(history.Line{Kind: history.Invoke, Client: c.name, Target: history.Edges, Key: "private/" + l.private.api})
	var listening []*member
	for _, m := range l.members {
		if m.edge != nil && m.edge.edge.Table() != nil {
			listening = append(listening, m)
		}
	}
	var resp *httptest.ResponseRecorder
	err := errUnreachable
	if len(listening) > 0 {
		resp, err = l.get(ctx, listening[c.random.IntN(len(listening))], l.private.from, l.private.eni, l.private.name(), nil)
	} else {
		l.p.Wait(ctx, nearest)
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

// resolve queries a DNS server for three kinds of API names: permanent names, names that are added and
// removed, and names that never existed.
func (l *load) resolve(ctx context.Context, c *client, n int) {
	name := l.shop.id + ".execute-api." + region + ".amazonaws.com"
	switch n % 8 {
	case 1:
		name = "nosuchapi0.execute-api." + region + ".amazonaws.com"
	case 2:
		name = l.aliasOf(l.aliases[c.random.IntN(len(l.aliases))])
	case 3, 4, 5, 6:
		// Query this name often enough that it stays cached.
		name = l.aliasOf(l.aliases[0])
	}
	l.lookUp(ctx, c, name)
}

// followNames queries the names that the load adds and removes, to see when each change becomes visible.
func (l *load) followNames(ctx context.Context, c *client, n int) {
	// A simulated client runs far fewer operations per second than a real one, so each operation makes several
	// queries.
	const queries = 8
	for i := range queries {
		if i == 0 || i%2 == 1 {
			l.lookUp(ctx, c, l.aliasOf(l.aliases[clients.Followed(queries*n+i, l.next)]))
		}
	}
}

// lookUp queries a DNS server for a name.
func (l *load) lookUp(ctx context.Context, c *client, name string) {
	answered := l.record.Call(history.Line{Kind: history.Resolve, Client: c.name, Target: c.at.name, Key: name})
	ctx, cancel := sched.WithTimeout(ctx, l.p, 2*time.Second, nil)
	defer cancel()
	var address string
	var ttl uint32
	var ok bool
	err := errUnreachable
	if link := l.network.connect(l.p, c.at.process); link != nil {
		served := c.at.dns
		err = l.exchange(ctx, link, overhead, func(context.Context) { address, ttl, ok = resolve(served.handler, name, internet) })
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
