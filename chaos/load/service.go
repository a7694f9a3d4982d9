package load

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
)

// serviceRegisterCount is large enough that the slow writes of one client do not wait for each other.
const serviceRegisterCount = 32

// startServiceClients starts one client for each kind of request that a user sends, so each kind is sampled at an even pace.
func (l *Load) startServiceClients(ctx context.Context, group *sched.Group) {
	start := func(name string, target Member, do func(context.Context, *client, int)) {
		l.startClients(ctx, group, target, []client{{name: name, do: do, every: l.sampleInterval(), isService: true}})
	}
	nodes := Member{Name: history.Nodes, API: l.cfg.API}
	start("writer", nodes, func(ctx context.Context, c *client, n int) {
		l.writeRegister(ctx, c, l.serviceRegisters[n%serviceRegisterCount], n)
	})
	start("reader", nodes, func(ctx context.Context, c *client, n int) {
		// The history records the error.
		_ = l.readRegister(ctx, c, l.serviceRegisters[n%serviceRegisterCount])
	})
	start("visitor", Member{Name: history.Edges}, l.invokeAtSharedAddress)
	start("stub", Member{Name: history.DNS}, l.resolveAsStub)
}

// invokeAtSharedAddress calls the private API by its name. That path needs everything that a public call needs, and the
// endpoint too, so public calls would only dilute its failures. They take its place if no edge serves the endpoint.
func (l *Load) invokeAtSharedAddress(ctx context.Context, c *client, _ int) {
	key := "private/" + l.private.api
	request := EdgeRequest{Addresses: slices.Clone(l.private.addresses), Host: l.private.host()}
	c.random.Shuffle(len(request.Addresses), reflect.Swapper(request.Addresses))
	if len(request.Addresses) == 0 {
		key = "public/" + l.shop.id
		request = EdgeRequest{Addresses: []string{"127.0.0.1:443"}, Host: l.shop.host()}
	}
	answered := l.cfg.Record.BeginCall(c.line(history.Invoke, key, ""))
	began := l.cfg.Sched.Now()
	var err error
	if l.private.resolves {
		request.Addresses, err = l.cfg.Transport.Locate(ctx, request.Host)
	}
	hadDNSTrouble := err != nil || l.cfg.Sched.Now().Sub(began) > requestTimeout/2
	var resp *http.Response
	var body []byte
	if err == nil {
		resp, body, err = l.cfg.Transport.Get(ctx, request)
	}
	answered(func(line *history.Line) {
		line.FailedInDNS = err != nil && hadDNSTrouble
		switch {
		case err != nil:
			line.Outcome, line.Error = history.Failed, err.Error()
		case resp.StatusCode == http.StatusOK:
			line.Outcome = history.OK
		case resp.StatusCode/100 == 4:
			line.Outcome, line.Error = history.Refused, string(body)
		default:
			line.Outcome, line.Error = history.Failed, fmt.Sprintf("%d %s", resp.StatusCode, body)
		}
	})
}

// stubAttempts is how often a stub resolver goes through its servers. It is the default of resolv.conf.
const stubAttempts = 2

// resolveAsStub looks up an API's name like a stub resolver without a cache, which asks the next server after a failure.
func (l *Load) resolveAsStub(ctx context.Context, c *client, _ int) {
	servers := slices.DeleteFunc(slices.Clone(l.cfg.Members()), func(m Member) bool { return m.DNS == "" })
	if len(servers) == 0 {
		return
	}
	answered := l.cfg.Record.BeginCall(c.line(history.Resolve, l.shop.host(), ""))
	var result history.Line
	for _, server := range slices.Repeat(servers, stubAttempts) {
		result = l.resolve(ctx, server.DNS, l.shop.host())
		if result.Outcome == history.OK || ctx.Err() != nil {
			break
		}
	}
	answered(func(line *history.Line) { setAnswer(line, result) })
}
