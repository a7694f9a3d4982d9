package mapping

import (
	"errors"
	"fmt"
	"net/textproto"
	"net/url"

	"github.com/posternhq/postern/internal/aws/lambda"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// ErrFunction means that a function failed, or returned a result that a proxy integration can't use.
var ErrFunction = errors.New("the function failed")

// ErrMalformed wraps ErrFunction and means that a proxy integration can't use the function's result.
var ErrMalformed = fmt.Errorf("%w: malformed proxy response", ErrFunction)

// FunctionError says what a function has done wrong. It wraps ErrFunction or ErrMalformed.
type FunctionError struct {
	kind error
	// Detail is the function's own error message, or the defect of its result.
	Detail string
}

func (e *FunctionError) Error() string { return e.kind.Error() + ": " + e.Detail }

func (e *FunctionError) Unwrap() error { return e.kind }

// Invocation is a call of a function.
type Invocation struct {
	ARN     string
	Payload []byte
	Header  map[string][]string
}

// compileAWS parses the uri of an AWS or AWS_PROXY integration.
func (i *Integration) compileAWS(in *apigatewayv1.Integration, api API) error {
	uri, err := FillVariables(in.GetUri(), api.Variables)
	if err != nil {
		return fmt.Errorf("uri %w", err)
	}
	arn, ok := lambda.ARNOf(uri)
	switch {
	case !ok && i.Type == AWS:
		return i.compileService(uri, in, api)
	case !ok:
		return fmt.Errorf("uri %q does not name a Lambda function, which type AWS_PROXY requires", uri)
	case i.method != "POST":
		return fmt.Errorf("functions are invoked by POST, and the integration's method is %q", i.method)
	}
	i.function, i.stage = arn, api.Variables
	i.params, err = parseMappings(in.GetRequestParameters().GetEntries(), api.Variables, requestSide)
	return err
}

// Invocation maps a method's request to the call of a function.
func (i *Integration) Invocation(in *Input) (Invocation, error) {
	if i.Type == AWSProxy {
		// A Lambda function never receives mapped headers. Check them anyway, because mapping a forbidden
		// header still fails the call.
		for n := range i.params {
			if m := &i.params[n]; m.to == toHeader && i.refuses(textproto.CanonicalMIMEHeaderKey(m.name)) {
				return Invocation{}, errRefused(m.name)
			}
		}
		event, err := i.event(in)
		return Invocation{ARN: i.function, Payload: event}, err
	}
	// Use an empty URL, because a function call has no path or query.
	out := Outgoing{URL: &url.URL{}}
	if err := i.mapBody(in, &out); err != nil {
		return Invocation{}, err
	}
	from := &message{header: in.Header, host: in.Host, hidden: hiddenFromMappings, body: in.Body}
	if err := i.mapParameters(in, from, &out); err != nil {
		return Invocation{}, err
	}
	payload := in.Body
	if out.Replaced {
		payload = out.Body
	}
	if len(payload) == 0 {
		payload = []byte("{}")
	}
	return Invocation{ARN: i.function, Payload: payload, Header: out.Header}, nil
}

// Returned maps a function's result to the method's response. On success it adds the response headers to
// header. A custom integration selects the response by the function's error message, which is empty if the
// function succeeded.
func (i *Integration) Returned(in *Input, a lambda.Answer, header map[string][]string) (Reply, error) {
	if i.Type == AWSProxy {
		if a.Failed {
			return Reply{}, &FunctionError{kind: ErrFunction, Detail: a.Message}
		}
		return i.proxyReply(in, a, header)
	}
	r := i.choose(a.Message)
	if r == nil {
		return Reply{}, fmt.Errorf("no integration response for the function's answer %q", a.Message)
	}
	return r.Reply(in, &Result{Status: 200, Body: append([]byte{}, a.Payload...)}, header)
}
