package ssm

import (
	"context"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxTags is the maximum number of tags on a parameter, as on AWS.
const maxTags = 50

// withTags returns tags with the tags in more added or replaced, sorted by key.
func withTags(tags, more []*ssmv1.Tag) ([]*ssmv1.Tag, error) {
	tags = service.WithTags(tags, more)
	if len(tags) > maxTags {
		return nil, apierr.New(apierr.KindLimit, "TooManyTagsError", "A parameter has no more than %d tags", maxTags)
	}
	return tags, nil
}

// tagged returns the Finder for the resource type that a tagging request names.
func tagged(kind string) service.Finder {
	return func(v *state.View, c service.Caller, id string) (*statev1.Record, error) {
		if kind != "Parameter" {
			return nil, apierr.New(apierr.KindInvalid, "InvalidResourceType",
				"Postern supports only the resource type Parameter, and not %s", kind)
		}
		if r := v.Get(c.Key(statev1.Type_TYPE_PARAMETER, named(c, id))); r != nil {
			return r, nil
		}
		return nil, apierr.New(apierr.KindNotFound, "InvalidResourceId", "The resource ID is not valid. Verify that you entered the correct ID and try again.")
	}
}

func (s *server) AddTagsToResource(ctx context.Context, req *ssmv1.AddTagsToResourceRequest) (*ssmv1.AddTagsToResourceResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, tagged(req.GetResourceType()), req.GetResourceId(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (_ *ssmv1.AddTagsToResourceResponse, err error) {
		r.GetParameter().Tags, err = withTags(r.GetParameter().GetTags(), req.GetTags())
		return &ssmv1.AddTagsToResourceResponse{}, err
	})
}

func (s *server) RemoveTagsFromResource(
	ctx context.Context, req *ssmv1.RemoveTagsFromResourceRequest,
) (*ssmv1.RemoveTagsFromResourceResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, tagged(req.GetResourceType()), req.GetResourceId(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*ssmv1.RemoveTagsFromResourceResponse, error) {
		r.GetParameter().Tags = service.WithoutTags(r.GetParameter().GetTags(), req.GetTagKeys()...)
		return &ssmv1.RemoveTagsFromResourceResponse{}, nil
	})
}

func (s *server) ListTagsForResource(
	ctx context.Context, req *ssmv1.ListTagsForResourceRequest,
) (*ssmv1.ListTagsForResourceResponse, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg, tagged(req.GetResourceType()), req.GetResourceId())
	return &ssmv1.ListTagsForResourceResponse{TagList: r.GetParameter().GetTags()}, err
}
