package service

import (
	"context"
	"time"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/aws/lambda"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// TestInvoker makes the calls of test invocations: to backends, functions, and issuers of tokens.
type TestInvoker interface {
	// Refuse checks a request by the validator of the one method in a stage. It returns nil if
	// the request may go on to the integration.
	Refuse(t TestInvocation, stage *edgev1.Stage) *TestResult
	// Method lets a method's integration answer a request.
	Method(ctx context.Context, t TestInvocation, i *mapping.Integration) TestResult
	// Authorizer asks an authorizer about a request.
	Authorizer(ctx context.Context, t TestInvocation, a *apigatewayv1.Authorizer) TestAuthorization
	// Function calls a function where edges would.
	Function(ctx context.Context, s *statev1.Settings, call lambda.Call) (lambda.Answer, error)
}

// TestInvocation is a test invocation.
type TestInvocation struct {
	ID        string // of the request
	APIID     string
	SourceARN string // of the method
	TraceID   string
	Time      time.Time
	Input     mapping.Input
	Variables map[string]string // of the stage
	Settings  *statev1.Settings
	// Targets are the load balancers of the integration's VPC link, nil if there is no such link.
	Targets []string
	// Permission is the policy for calls of a function of another account, as in edgev1.Route.
	Permission string
	// Certificate is for backends that ask for one; nil: there is none.
	Certificate *edgev1.ClientCertificate
}

// TestResult is what a client would have got.
type TestResult struct {
	Status int
	Header map[string][]string
	Body   []byte
	// Call is nil if there was none.
	Call *TestCall
	// Failure says why an error was answered, in the words of AWS's logs; empty: the
	// integration answered.
	Failure string
}

// TestCall is what passed between the gateway and a backend. Long bodies are cut.
type TestCall struct {
	URI          string
	Request      map[string][]string
	RequestBody  []byte
	Status       int // 0: there was no response
	Latency      time.Duration
	Response     map[string][]string
	ResponseBody []byte
}

// TestAuthorization is what an authorizer said about a caller.
type TestAuthorization struct {
	// Status is what a refused caller would have got, 0 for one who may go on.
	Status    int
	Identity  string // what the request says about its caller
	Call      *TestCall
	Failure   string
	Principal string
	Policy    string
	Context   map[string]string
	Claims    map[string]string
}
