package demo

import (
	"embed"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"

	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/internal/httpguard"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// handlers contains the source code of the demo's Lambda functions, in each supported language.
//
//go:embed handlers
var handlers embed.FS

// functions are the processes that run the handlers.
type functions struct {
	// dir is a temporary directory, which is removed at the end.
	dir string
	// source is the handlers' directory inside dir.
	source  string
	command []string
	hosts   []*function.Host
	servers []*http.Server
	// asked counts the events that the authorizer function received.
	asked atomic.Int32
}

var errNoInterpreter = errors.New("--lambda: the functions of this story need Node.js or Python, and neither node nor python3 is in PATH; install one of them")

// newFunctions writes the handlers for the first interpreter that this machine has.
func newFunctions(look func(program string) (path string, err error)) (*functions, error) {
	dir, err := os.MkdirTemp("", "postern-demo-")
	if err != nil {
		return nil, err
	}
	f := &functions{dir: dir}
	for _, language := range []string{"js", "py"} {
		if err := f.write(language); err != nil {
			f.close()
			return nil, err
		}
		if _, err := look(f.command[0]); err == nil {
			return f, nil
		}
	}
	f.close()
	return nil, errNoInterpreter
}

// write writes the handlers in one language into a directory of their own.
func (f *functions) write(language string) error {
	f.source = filepath.Join(f.dir, language)
	if err := os.Mkdir(f.source, 0o700); err != nil {
		return err
	}
	for _, name := range []string{"gate." + language, "orders." + language} {
		text, err := handlers.ReadFile("handlers/" + name)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(f.source, name), text, 0o600); err != nil {
			return err
		}
	}
	var err error
	f.command, err = function.Command(f.source, "gate.handler")
	return err
}

// run runs a handler, and returns the URL of its Invoke API.
func (f *functions) run(name string, done func(function.Report)) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("run %s: %w", name, err)
	}
	host := function.New(function.Config{Name: name, Command: f.command, Dir: f.source, Handler: name + ".handler", Done: done})
	host.Start()
	server := httpguard.NewServer(host)
	f.hosts, f.servers = append(f.hosts, host), append(f.servers, server)
	// Serve returns when close is called.
	go func() { _ = server.Serve(l) }()
	return "http://" + l.Addr().String(), nil
}

func (f *functions) close() {
	for _, s := range f.servers {
		_ = s.Close()
	}
	for _, h := range f.hosts {
		h.Close()
	}
	_ = os.RemoveAll(f.dir)
}

// playLambda demonstrates a private API with a Lambda integration and a Lambda authorizer.
func (s *story) playLambda(f *functions) error {
	for _, act := range []func() error{
		func() error { return s.runFunctions(f) },
		func() error { return s.callersNetwork("Create a VPC with an interface endpoint for execute-api") },
		s.functionsAPI,
		func() error { return s.callWithTokens(f) },
	} {
		if err := act(); err != nil {
			return err
		}
	}
	return nil
}

func (s *story) runFunctions(f *functions) error {
	s.chapter("Run two Lambda functions on this machine, with " + f.command[0])
	urls := make(map[string]string)
	for name, done := range map[string]func(function.Report){"gate": func(function.Report) { f.asked.Add(1) }, "orders": nil} {
		url, err := f.run(name, done)
		if err != nil {
			return err
		}
		urls[name] = url
	}
	s.say("   orders answers at %s", urls["orders"])
	s.say("   gate, which knows the tokens of a reader and an editor, at %s", urls["gate"])
	_, err := s.admin.UpdateSettings(s.ctx, &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Functions: urls}})
	if err == nil {
		s.say("   the edges know where they are, as after postern function serve")
	}
	return err
}

// invocationOf returns the URI by which integrations and authorizers name a function.
func invocationOf(name string) *string {
	arn := "arn:aws:lambda:" + region + ":" + ownerAccount + ":function:" + name
	return aws.String("arn:aws:apigateway:" + region + ":lambda:path/2015-03-31/functions/" + arn + "/invocations")
}

func (s *story) functionsAPI() error {
	s.chapter("Create a private API: ANY /orders calls the function orders, and the authorizer asks gate first")
	made, err := s.gateway.CreateRestApi(s.ctx, &apigateway.CreateRestApiInput{
		Name:                  aws.String("orders"),
		EndpointConfiguration: &types.EndpointConfiguration{Types: []types.EndpointType{types.EndpointTypePrivate}},
	})
	if err != nil {
		return err
	}
	s.api = aws.ToString(made.Id)
	authorizer, err := s.gateway.CreateAuthorizer(s.ctx, &apigateway.CreateAuthorizerInput{
		RestApiId: &s.api, Name: aws.String("gate"), Type: types.AuthorizerTypeToken, AuthorizerUri: invocationOf("gate"),
		IdentitySource: aws.String("method.request.header.Authorization"),
	})
	if err != nil {
		return err
	}
	orders, err := s.gateway.CreateResource(s.ctx, &apigateway.CreateResourceInput{
		RestApiId: &s.api,
		ParentId:  made.RootResourceId,
		PathPart:  aws.String("orders"),
	})
	if err != nil {
		return err
	}
	verb := aws.String("ANY")
	if _, err := s.gateway.PutMethod(s.ctx, &apigateway.PutMethodInput{
		RestApiId: &s.api, ResourceId: orders.Id, HttpMethod: verb, AuthorizationType: aws.String("CUSTOM"), AuthorizerId: authorizer.Id,
	}); err != nil {
		return err
	}
	if _, err := s.gateway.PutIntegration(s.ctx, &apigateway.PutIntegrationInput{
		RestApiId:             &s.api,
		ResourceId:            orders.Id,
		HttpMethod:            verb,
		Type:                  types.IntegrationTypeAwsProxy,
		IntegrationHttpMethod: aws.String("POST"),
		Uri:                   invocationOf("orders"),
	}); err != nil {
		return err
	}
	s.say("   API %s. Its resource policy only denies calls that don't come through the endpoint: who may call is up to gate", s.api)
	tested, err := s.gateway.TestInvokeAuthorizer(s.ctx, &apigateway.TestInvokeAuthorizerInput{
		RestApiId: &s.api, AuthorizerId: authorizer.Id, Headers: map[string]string{"Authorization": "reader-token"},
	})
	if err != nil {
		return err
	}
	s.check("TestInvokeAuthorizer with the reader's token, before any deployment", "reader", aws.ToString(tested.PrincipalId))
	return s.policy(statementOf("Deny", "*", map[string]any{"StringNotEquals": map[string]any{"aws:SourceVpce": s.endpoint}}))
}

func (s *story) callWithTokens(f *functions) error {
	s.chapter("Call the API from the VPC")
	before := f.asked.Load()
	for _, c := range []struct{ what, verb, token, want string }{
		{"without a token, gate is not asked", "GET", "", `401 {"message":"Unauthorized"}`},
		{"with an unknown token", "GET", "guess", `401 {"message":"Unauthorized"}`},
		{"with the reader's token", "GET", "reader-token", "200 GET by reader"},
		{"the reader can't delete", "DELETE", "reader-token", `403 {"Message":"User is not authorized to access this resource"}`},
		{"the editor can", "DELETE", "editor-token", "200 DELETE by editor"},
	} {
		req, err := http.NewRequestWithContext(s.ctx, c.verb, s.privateURL("/orders"), nil)
		if err != nil {
			return err
		}
		header := map[string]string{}
		if c.token != "" {
			header["Authorization"] = c.token
		}
		s.check(c.what, c.want, s.send(s.vpc, req, header))
	}
	s.say("   gate was asked %d times: each edge keeps the policy for a token", f.asked.Load()-before)
	return nil
}
