package iam

import (
	"context"
	"fmt"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// changePolicy passes one of the account's managed policies to the callback do, and commits the changes
// that the callback makes.
func (s *server) changePolicy(
	ctx context.Context, req proto.Message, arn string, do func(m *statev1.ManagedPolicy) error,
) (*iamv1.EmptyResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, ownPolicy, arn, func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*iamv1.EmptyResponse, error) {
		return &iamv1.EmptyResponse{}, do(r.GetManagedPolicy())
	})
}

func versionIndex(m *statev1.ManagedPolicy, arn, id string) (int, error) {
	i := slices.IndexFunc(m.GetVersions(), func(v *statev1.PolicyVersion) bool { return versionID(v.GetNumber()) == id })
	if i < 0 {
		return 0, noSuchEntity("Policy %s version %s does not exist or is not attachable.", arn, id)
	}
	return i, nil
}

func shownVersion(m *statev1.ManagedPolicy, v *statev1.PolicyVersion) *iamv1.PolicyVersion {
	return &iamv1.PolicyVersion{
		VersionId:        new(versionID(v.GetNumber())),
		IsDefaultVersion: new(v.GetNumber() == m.GetDefaultVersion()),
		CreateDate:       date(v.GetCreatedAt()),
	}
}

func (s *server) CreatePolicyVersion(
	ctx context.Context, req *iamv1.CreatePolicyVersionRequest,
) (*iamv1.CreatePolicyVersionResponse, error) {
	warnings, err := checkManaged(req.GetPolicyDocument())
	if err != nil {
		return nil, err
	}
	return service.Change(ctx, s.cfg, req, service.WithRecord(ownPolicy, req.GetPolicyArn(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*service.Decision[*iamv1.CreatePolicyVersionResponse], error) {
		m := proto.CloneOf(r.GetManagedPolicy())
		if len(m.GetVersions()) >= maxPolicyVersions {
			return nil, limitExceeded(
				"A managed policy can have up to %d versions. Before you create a new version, you must delete an existing version.",
				maxPolicyVersions)
		}
		m.LastVersion++
		made := &statev1.PolicyVersion{Number: m.GetLastVersion(), Document: req.GetPolicyDocument(), CreatedAt: s.cfg.Now().Unix()}
		m.Versions = append(m.Versions, made)
		m.UpdatedAt = made.GetCreatedAt()
		if req.GetSetAsDefault() {
			m.DefaultVersion = made.GetNumber()
		}
		return service.NewDecision(service.ReplaceTxn(r, m), &iamv1.CreatePolicyVersionResponse{
			PolicyVersion: shownVersion(m, made),
		}, warnings...), nil
	}))
}

func (s *server) GetPolicyVersion(ctx context.Context, req *iamv1.GetPolicyVersionRequest) (*iamv1.GetPolicyVersionResponse, error) {
	_, m, err := s.readPolicy(ctx, req.GetPolicyArn())
	if err != nil {
		return nil, err
	}
	i, err := versionIndex(m, req.GetPolicyArn(), req.GetVersionId())
	if err != nil {
		return nil, err
	}
	shown := shownVersion(m, m.Versions[i])
	shown.Document = encoded(m.Versions[i].GetDocument())
	return &iamv1.GetPolicyVersionResponse{PolicyVersion: shown}, nil
}

// ListPolicyVersions lists the versions of a policy, newest first.
func (s *server) ListPolicyVersions(ctx context.Context, req *iamv1.ListPolicyVersionsRequest) (*iamv1.ListPolicyVersionsResponse, error) {
	_, m, err := s.readPolicy(ctx, req.GetPolicyArn())
	if err != nil {
		return nil, err
	}
	newest := func(v *statev1.PolicyVersion) string { return fmt.Sprintf("%010d", math.MaxInt32-v.GetNumber()) }
	part, truncated, next := pageAfter(slices.Clone(m.GetVersions()), newest, req.Marker, req.MaxItems)
	answer := &iamv1.ListPolicyVersionsResponse{IsTruncated: truncated, Marker: next}
	for _, v := range part {
		answer.Versions = append(answer.Versions, shownVersion(m, v))
	}
	return answer, nil
}

func (s *server) SetDefaultPolicyVersion(ctx context.Context, req *iamv1.SetDefaultPolicyVersionRequest) (*iamv1.EmptyResponse, error) {
	return s.changePolicy(ctx, req, req.GetPolicyArn(), func(m *statev1.ManagedPolicy) error {
		i, err := versionIndex(m, req.GetPolicyArn(), req.GetVersionId())
		if err != nil {
			return err
		}
		m.DefaultVersion, m.UpdatedAt = m.Versions[i].GetNumber(), s.cfg.Now().Unix()
		return nil
	})
}

func (s *server) DeletePolicyVersion(ctx context.Context, req *iamv1.DeletePolicyVersionRequest) (*iamv1.EmptyResponse, error) {
	return s.changePolicy(ctx, req, req.GetPolicyArn(), func(m *statev1.ManagedPolicy) error {
		i, err := versionIndex(m, req.GetPolicyArn(), req.GetVersionId())
		switch {
		case err != nil:
			return err
		case m.Versions[i].GetNumber() == m.GetDefaultVersion():
			return deleteConflict("Cannot delete the default version of a policy.")
		}
		m.Versions = slices.Delete(m.Versions, i, i+1)
		return nil
	})
}
