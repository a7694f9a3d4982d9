package integration

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/dataplane/permission"
	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/internal/tracing"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Relay hands a request for an AWS service to a control-plane node, which authorizes, signs and sends it.
// An error has the gRPC code FailedPrecondition if the configuration does not allow the call, and
// ResourceExhausted if the response exceeds MaxBody.
type Relay func(context.Context, *syncv1.CallServiceRequest) (*syncv1.CallServiceResponse, error)

// Origin identifies the deployment and the caller for which an AWS service is called.
type Origin struct {
	Account, Region     string
	Stage, DeploymentID string
	// AccessKeyID is the key that signed the client's request, or "" if the method needs no signature.
	AccessKeyID string
}

// maxServiceCalls stays below the 1,024 calls that a node takes on one connection. The edge also needs that connection
// for its configuration and its certificates.
const maxServiceCalls = 1000

var serviceCalls = fairshare.Resource{Name: "service_calls", Problem: "the calls to AWS services: look for a service that hangs"}

// serveService calls an AWS service other than Lambda.
func (p *Pool) serveService(w http.ResponseWriter, c *Call) (Fault, error) {
	if p.cfg.Relay == nil {
		return Misconfigured, errors.New("calling an AWS service requires a control plane")
	}
	to, fault, err := p.mapHTTPRequest(c)
	if fault != None {
		return fault, err
	}
	ctx := limit(c.Request.Context(), c.Integration.Timeout)
	defer ctx.end()
	out, fault, err := outgoing(ctx, c, &to)
	if fault != None {
		return fault, err
	}
	if c.unsent == nil {
		c.Trace.send(out)
	}
	body, err := c.Body.Pin()
	if err != nil {
		return Overloaded, err
	}
	if c.unsent != nil {
		c.unsent.storeHTTP(c, out, bytes.Clone(body))
		return None, nil
	}
	call := p.relayed.Claim(c.APIID)
	if err := call.Take(1); err != nil {
		return Overloaded, err
	}
	span := tracing.Call(out)
	res, err := p.relay(ctx, c, out, body)
	call.Release()
	c.Sent = err == nil || ctx.Err() != nil
	c.Trace.receive(res)
	span.Returned(res, err)
	if err != nil {
		return relayFailure(c.Request.Context(), ctx, err)
	}
	c.Answered = res.Header
	c.BackendStatus = res.StatusCode
	return p.respondBuffered(ctx, w, c, res)
}

// relay sends the mapped request through the Relay.
func (p *Pool) relay(ctx context.Context, c *Call, out *http.Request, body []byte) (*http.Response, error) {
	service := c.Integration.Service
	request := &syncv1.CallServiceRequest{
		Account:      c.Origin.Account,
		ApiRegion:    c.Origin.Region,
		ApiId:        c.APIID,
		Stage:        c.Origin.Stage,
		DeploymentId: c.Origin.DeploymentID,
		Credentials:  service.Credentials,
		Region:       service.Region,
		Service:      service.Name,
		Method:       out.Method,
		Target:       out.URL.RequestURI(),
		Headers:      HeaderLines(out.Header),
		Body:         body,
	}
	if permission.UsesCaller(service.Credentials) {
		request.CallerAccessKeyId = c.Origin.AccessKeyID
	}
	response, err := p.cfg.Relay(ctx, request)
	if err != nil {
		return nil, err
	}
	return &http.Response{
		StatusCode:    int(response.GetStatus()),
		Header:        HeaderOf(response.GetHeaders()),
		Body:          io.NopCloser(bytes.NewReader(response.GetBody())),
		ContentLength: int64(len(response.GetBody())),
	}, nil
}

// relayFailure returns the Fault for an error of the Relay.
func relayFailure(client, call context.Context, err error) (Fault, error) {
	s := status.Convert(err)
	cause := errors.New(s.Message())
	switch s.Code() {
	case codes.FailedPrecondition, codes.Unimplemented:
		return Misconfigured, cause
	case codes.ResourceExhausted:
		return ResponseTooLarge, cause
	case codes.DeadlineExceeded:
		return Timeout, cause
	}
	return failure(client, call, cause)
}

// HeaderLines converts an HTTP header to the form that a Relay carries.
func HeaderLines(header http.Header) []*syncv1.Header {
	var lines []*syncv1.Header
	for name, values := range header {
		for _, value := range values {
			lines = append(lines, &syncv1.Header{Name: name, Value: []byte(value)})
		}
	}
	return lines
}

// HeaderOf is the inverse of HeaderLines. The names in the result are canonical.
func HeaderOf(lines []*syncv1.Header) http.Header {
	header := make(http.Header, len(lines))
	for _, line := range lines {
		header.Add(line.GetName(), string(line.GetValue()))
	}
	return header
}
