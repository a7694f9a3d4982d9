package lambda

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/vpc/flow"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Invoke calls a Lambda function at the same address that edges use for it. That also works for a function
// that runs outside the cluster and was never created through this API.
func (s *server) Invoke(ctx context.Context, req *lambdav1.InvokeRequest) (*lambdav1.InvokeResponse, error) {
	v, err := service.ReadView(ctx, s.cfg.Config)
	if err != nil {
		return nil, err
	}
	c := service.CallerOf(ctx)
	name, qualifier, err := named(c, req.GetFunctionName(), req.GetQualifier())
	switch {
	case err != nil:
		return nil, err
	case req.TenantId != nil || req.DurableExecutionName != nil:
		return nil, apierr.Unsupported("Postern has neither tenants nor durable executions of functions")
	case len(req.GetPayload()) > lambda.MaxPayload:
		return nil, apierr.New(apierr.KindTooLarge, "RequestTooLargeException", "Request must be smaller than %d bytes for the InvokeFunction operation", lambda.MaxPayload)
	}
	if err := s.requireActive(v, v.Get(c.Key(statev1.Type_TYPE_FUNCTION, name)).GetFunction()); err != nil {
		return nil, err
	}
	if req.GetInvocationType() == "Event" {
		warnings, err := enforce(v, name, execution.AsyncEventProblems(req.GetPayload()))
		if err != nil {
			return nil, err
		}
		for _, warning := range warnings {
			envelope.SetHeader(ctx, envelope.Warning, warning)
		}
	}
	call := lambda.Call{ARN: arnOf(c, name, qualifier), Payload: req.GetPayload(), Time: s.cfg.Now(), Header: map[string][]string{}}
	if len(call.Payload) == 0 {
		call.Payload = []byte("{}")
	}
	for header, value := range map[string]*string{
		"X-Amz-Invocation-Type": req.InvocationType,
		"X-Amz-Client-Context":  req.ClientContext,
		"X-Amz-Log-Type":        req.LogType,
	} {
		if value != nil {
			call.Header[header] = []string{*value}
		}
	}
	if req.GetInvocationType() != "DryRun" {
		s.cfg.Flows.Use(flow.InvocationOf(call.ARN), s.cfg.Now())
	}
	if injected, err := s.sufferOutages(ctx, v, call.ARN, req.GetInvocationType()); injected != nil || err != nil {
		return injected, err
	}
	answer, err := s.cfg.TestInvoker.Function(ctx, v.Settings(), call)
	if err != nil {
		if _, _, missing := findVersion(v, c, name, qualifier); missing != nil {
			return nil, missing
		}
		return nil, err
	}
	if strings.HasPrefix(answer.Header.Get("X-Amzn-Errortype"), "InvalidRequestContent") {
		var why struct{ Message string }
		_ = json.Unmarshal(answer.Payload, &why)
		return nil, apierr.New(apierr.KindInvalid, "InvalidRequestContentException", "%s", why.Message)
	}
	out := &lambdav1.InvokeResponse{Payload: answer.Payload, StatusCode: new(int32(200)), ExecutedVersion: new(latest)}
	switch req.GetInvocationType() {
	case "Event":
		out.StatusCode = new(int32(202))
	case "DryRun":
		out.StatusCode = new(int32(204))
	}
	if version := answer.Header.Get("X-Amz-Executed-Version"); version != "" {
		out.ExecutedVersion = &version
	}
	if log := answer.Header.Get("X-Amz-Log-Result"); log != "" {
		out.LogResult = &log
	}
	if answer.Failed {
		out.FunctionError = new("Unhandled")
	}
	return out, nil
}
