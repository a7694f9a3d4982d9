package apigateway

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// authorizerStage is the stage name in the method ARN that TestInvokeAuthorizer passes to the authorizer
// function.
const authorizerStage = "ESTestInvoke-stage"

// TestInvokeAuthorizer calls the authorizer as currently configured, whether or not it is deployed. It
// bypasses the cache.
func (s *server) TestInvokeAuthorizer(
	ctx context.Context, req *apigatewayv1.TestInvokeAuthorizerRequest,
) (*apigatewayv1.TestInvokeAuthorizerResponse, error) {
	a, err := s.readAPI(ctx, req.GetRestApiId(), errNoAuthorizer())
	if err != nil {
		return nil, err
	}
	m := a.child(statev1.Type_TYPE_AUTHORIZER, req.GetAuthorizerId()).GetAuthorizer()
	if m == nil {
		return nil, errNoAuthorizer()
	}
	if s.cfg.TestInvoker == nil {
		return nil, apierr.Unsupported("this node makes no test invocations")
	}
	t, err := s.testOf(a, &apigatewayv1.Resource{Path: new("/")}, req)
	if err != nil {
		return nil, err
	}
	t.additional = req.GetAdditionalContext().GetEntries()
	t.logf("Starting authorizer: %s for request: %s", m.GetId(), t.id)
	invocation := t.invocation(authorizerStage + "/GET/")
	invocation.Permission = t.access().Authorizer(m)
	invocation.Credentials = m.GetAuthorizerCredentials()
	r := s.cfg.TestInvoker.Authorizer(ctx, invocation, m)
	t.logf("Incoming identity: %s", hidden(r.Identity))
	t.called(r.Call)
	if r.Failure != "" {
		t.logf("%s", r.Failure)
	} else {
		t.logf("Using valid authorizer policy for principal: %s", hidden(r.Principal))
		t.logf("Successfully completed authorizer execution")
	}
	answer := &apigatewayv1.TestInvokeAuthorizerResponse{
		ClientStatus: new(int32(r.Status)),
		Log:          new(valid(t.log.String())),
		Latency:      new(s.cfg.Now().Sub(t.started).Milliseconds()),
		PrincipalId:  given(&r.Principal),
		Policy:       given(new(valid(r.Policy))),
	}
	if len(r.Claims) > 0 {
		answer.Claims = &awsv1.StringMap{Entries: r.Claims}
	}
	if len(r.Context) > 0 {
		answer.Authorization = &apigatewayv1.StringListMap{Entries: map[string]*awsv1.StringList{}}
		for name, value := range r.Context {
			answer.Authorization.Entries[name] = &awsv1.StringList{Values: []string{value}}
		}
	}
	return answer, nil
}

// hidden masks a value that may be a secret, leaving at most its last characters visible, as AWS's logs do.
func hidden(s string) string {
	const shown = 4
	if len(s) < 3*shown {
		return "****"
	}
	return "****" + s[len(s)-shown:]
}

// FlushStageAuthorizersCache makes edges discard the cached authorizer results of a stage. The flush is an
// ordinary change to the stage, so `postern wait` reports when all edges have applied it.
func (s *server) FlushStageAuthorizersCache(
	ctx context.Context, req *apigatewayv1.FlushStageAuthorizersCacheRequest,
) (*apigatewayv1.Empty, error) {
	return service.Change(ctx, s.cfg, req, inStage(req, func(
		a *restAPI, r *statev1.Record,
	) (*service.Decision[*apigatewayv1.Empty], error) {
		stage := proto.CloneOf(r.GetStage())
		stage.AuthorizerFlushes++
		return service.NewDecision(a.change(stages.record(a.who, a.GetId(), stage)), &apigatewayv1.Empty{}), nil
	}))
}
