package integration

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/permission"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/tracing"
)

// Function holds the additional inputs for calling a Lambda function.
type Function struct {
	// Endpoints says where functions are invoked.
	Endpoints *lambda.Endpoints
	// SourceARN is the method's ARN, which function permissions match.
	SourceARN string
	// Permission decides by SourceARN whether the function may be called. Nil allows the call.
	Permission *permission.Function
	// Caller is the API's client, for an integration that uses the client's credentials. It may be nil.
	Caller    permission.Caller
	RequestID string
	APIID     string
	TraceID   string
	Time      time.Time
	// Trace records the call for the logs. It may be nil.
	Trace *Trace
	// Outages lists the outages that are in force. OutageHit, if set, is called for each that affects the call.
	Outages   outage.List
	OutageHit func(fault string)
	// isProxy is set if the function's result describes an HTTP response.
	isProxy bool
}

func (p *Pool) serveFunction(w http.ResponseWriter, c *Call) (Fault, error) {
	body, _, fault, err := requestBody(c, true)
	if fault != None {
		return fault, err
	}
	c.Input.Body = body
	call, err := c.Integration.Invocation(&c.Input)
	if err != nil {
		return faultOf(err), mappingError{err}
	}
	if len(call.Payload) > lambda.MaxPayload {
		return RequestTooLarge, nil
	}
	if c.unsent != nil {
		if _, err := c.Function.Locate(call.ARN); err != nil {
			return Misconfigured, err
		}
		if o := c.Function.Outages.OfFunction(call.ARN).Total(); o != nil {
			return Timeout, errNoResponse(o.GetFault())
		}
		c.unsent.storeFunction(call.ARN)
		return None, nil
	}
	c.Function.isProxy = c.Integration.Type == mapping.AWSProxy
	invocation := lambda.Call{ARN: call.ARN, Payload: call.Payload, Header: call.Header}
	answer, fault, err := p.Invoke(c.Request.Context(), c.Integration.Timeout, c.Function, invocation)
	c.Sent = fault == None || fault != Misconfigured && !isDialError(err) && c.Function.Outages.OfFunction(call.ARN).Total() == nil
	c.Answered = answer.Header
	if answer.Failed {
		c.BackendStatus = http.StatusInternalServerError
	}
	if fault != None {
		return fault, err
	}
	reply, err := c.Integration.Returned(&c.Input, answer, w.Header())
	if err != nil {
		return faultOf(err), err
	}
	if c.Trace != nil && c.Integration.Type == mapping.AWSProxy {
		c.Trace.Returned = reply.Status
	}
	return write(w, c, &reply, backendBody{})
}

func errNoResponse(fault string) error {
	return fmt.Errorf("the function did not respond in time, because the fault %q is in force", fault)
}

// injectedAnswer returns the result of a function for which an outage has chosen a status. Only the result of a proxy
// integration has a status, so any other call fails.
func (f *Function) injectedAnswer(effect outage.Effect) lambda.Answer {
	if f.isProxy {
		return lambda.Answer{Payload: fmt.Appendf(nil, `{"statusCode":%d,"body":%q}`, effect.Status, outage.Body)}
	}
	message := strconv.Itoa(effect.Status) + " " + http.StatusText(effect.Status)
	return lambda.Answer{Payload: fmt.Appendf(nil, `{"errorMessage":%q}`, message), Failed: true, Message: message}
}

// introduce adds the headers with which API Gateway identifies itself to a function.
func (f *Function) introduce(header map[string][]string) {
	for _, h := range [...]struct{ name, value string }{
		{"Accept", "application/json"},
		{"User-Agent", "AmazonAPIGateway_" + f.APIID},
		{"X-Amz-Source-Arn", f.SourceARN},
		{"X-Amzn-Apigateway-Api-Id", f.APIID},
		{"X-Amzn-Lambda-Integration-Tag", f.RequestID},
		{"X-Amzn-Trace-Id", f.TraceID},
	} {
		setDefault(header, h.name, h.value)
	}
}

// Locate returns the server of a function. It returns an error if there is none, or the function may not be invoked.
func (f *Function) Locate(arn string) (*lambda.Endpoint, error) {
	if err := f.Permission.Check(arn, f.SourceARN, f.Caller); err != nil {
		return nil, err
	}
	at, ok := f.Endpoints.Find(arn)
	if !ok {
		return nil, fmt.Errorf("no server is configured for %s: start it with postern function serve, "+
			"or name its server with postern function set", arn)
	}
	return at, nil
}

// Invoke calls a function on behalf of a client. The context client is canceled when the client
// disconnects.
func (p *Pool) Invoke(client context.Context, timeout time.Duration, f Function, call lambda.Call) (lambda.Answer, Fault, error) {
	at, err := f.Locate(call.ARN)
	if err != nil {
		return lambda.Answer{}, Misconfigured, err
	}
	ctx := limit(client, timeout)
	defer ctx.end()
	switch effect := f.Outages.OfFunction(call.ARN).Draw(f.OutageHit); {
	case !effect.Wait(ctx):
		fault, _ := failure(client, ctx, ctx.Err())
		return lambda.Answer{}, fault, errNoResponse(effect.Fault)
	case effect.Status != 0:
		return f.injectedAnswer(effect), None, nil
	}
	if call.Header == nil {
		call.Header = make(map[string][]string, 6)
	}
	if f.APIID != "" {
		f.introduce(call.Header)
	}
	call.Credentials, call.Time = p.cfg.Credentials, f.Time
	out, err := at.Request(ctx, call)
	if err != nil {
		return lambda.Answer{}, Misconfigured, err
	}
	done, err := at.Turn(ctx)
	if err != nil {
		fault, err := failure(client, ctx, err)
		return lambda.Answer{}, fault, err
	}
	defer done()
	span := tracing.Call(out)
	f.Trace.send(out)
	res, err := p.verified.RoundTrip(out)
	f.Trace.receive(res)
	span.Returned(res, err)
	if err != nil {
		fault, err := failure(client, ctx, err)
		return lambda.Answer{}, fault, err
	}
	defer res.Body.Close()
	answer, err := lambda.Read(res)
	switch {
	case errors.Is(err, lambda.ErrTooLarge):
		return lambda.Answer{}, ResponseTooLarge, err
	case ctx.Err() != nil && err != nil:
		fault, err := failure(client, ctx, err)
		return lambda.Answer{}, fault, err
	case err != nil:
		return lambda.Answer{}, Misconfigured, err
	}
	return answer, None, nil
}
