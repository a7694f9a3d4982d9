package lambda

import (
	"context"
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// change updates a part of a function that is outside its configuration, such as its tags.
func change[A proto.Message](
	ctx context.Context, s *server, req proto.Message, function string, answer A, how func(*statev1.Function),
) (A, error) {
	return service.EditRecord(ctx, s.cfg.Config, req, find, function, func(_ *state.View, _ service.Caller, r *statev1.Record) (A, error) {
		how(r.GetFunction())
		return answer, nil
	})
}

func (s *server) TagResource(ctx context.Context, req *lambdav1.TagResourceRequest) (*lambdav1.Empty, error) {
	return service.Change(ctx, s.cfg.Config, req, service.WithRecord(find, req.GetResource(), func(
		v *state.View, _ service.Caller, r *statev1.Record,
	) (*service.Decision[*lambdav1.Empty], error) {
		f := proto.CloneOf(r.GetFunction())
		if f.Tags == nil {
			f.Tags = map[string]string{}
		}
		maps.Copy(f.Tags, req.GetTags().GetEntries())
		warnings, err := enforce(v, r.GetKey().GetId(), execution.TagProblems(f))
		return service.NewDecision(service.ReplaceTxn(r, f), &lambdav1.Empty{}, warnings...), err
	}))
}

func (s *server) UntagResource(ctx context.Context, req *lambdav1.UntagResourceRequest) (*lambdav1.Empty, error) {
	return change(ctx, s, req, req.GetResource(), &lambdav1.Empty{}, func(f *statev1.Function) {
		for _, key := range req.GetTagKeys() {
			delete(f.Tags, key)
		}
	})
}

// read returns the current record of a function.
func (s *server) read(ctx context.Context, function string) (*statev1.Function, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg.Config, find, function)
	return r.GetFunction(), err
}

func (s *server) ListTags(ctx context.Context, req *lambdav1.ListTagsRequest) (*lambdav1.ListTagsResponse, error) {
	f, err := s.read(ctx, req.GetResource())
	return &lambdav1.ListTagsResponse{Tags: f.GetTags()}, err
}

func (s *server) PutFunctionConcurrency(ctx context.Context, req *lambdav1.PutFunctionConcurrencyRequest) (*lambdav1.Concurrency, error) {
	return service.Change(ctx, s.cfg.Config, req, service.WithRecord(find, req.GetFunctionName(), func(
		v *state.View, _ service.Caller, r *statev1.Record,
	) (*service.Decision[*lambdav1.Concurrency], error) {
		if n := req.GetReservedConcurrentExecutions(); n < 0 {
			return nil, apierr.Validation("1 validation error detected: Value '%d' at 'reservedConcurrentExecutions' failed to "+
				"satisfy constraint: Member must have value greater than or equal to 0", n)
		}
		f := proto.CloneOf(r.GetFunction())
		f.ReservedConcurrency = req.ReservedConcurrentExecutions
		f.Configuration.RevisionId = s.revision()
		warnings, err := enforce(v, r.GetKey().GetId(), execution.ConcurrencyProblems(v, state.KeyOf(r.GetKey()), f))
		answer := &lambdav1.Concurrency{ReservedConcurrentExecutions: req.ReservedConcurrentExecutions}
		return service.NewDecision(service.ReplaceTxn(r, f), answer, warnings...), err
	}))
}

func (s *server) GetFunctionConcurrency(ctx context.Context, req *lambdav1.GetFunctionConcurrencyRequest) (*lambdav1.Concurrency, error) {
	f, err := s.read(ctx, req.GetFunctionName())
	if err != nil {
		return nil, err
	}
	return &lambdav1.Concurrency{ReservedConcurrentExecutions: f.ReservedConcurrency}, nil
}

func (s *server) DeleteFunctionConcurrency(ctx context.Context, req *lambdav1.DeleteFunctionConcurrencyRequest) (*lambdav1.Empty, error) {
	return change(ctx, s, req, req.GetFunctionName(), &lambdav1.Empty{}, func(f *statev1.Function) {
		f.ReservedConcurrency, f.Configuration.RevisionId = nil, s.revision()
	})
}

// GetFunctionCodeSigningConfig always responds without a configuration, because Postern does not support
// code signing.
func (s *server) GetFunctionCodeSigningConfig(
	ctx context.Context, req *lambdav1.GetFunctionCodeSigningConfigRequest,
) (*lambdav1.GetFunctionCodeSigningConfigResponse, error) {
	f, err := s.read(ctx, req.GetFunctionName())
	return &lambdav1.GetFunctionCodeSigningConfigResponse{FunctionName: f.GetConfiguration().FunctionName}, err
}
