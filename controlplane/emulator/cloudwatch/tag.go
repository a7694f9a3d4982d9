package cloudwatch

import (
	"context"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const maxTags = 50

func findByARN(v *state.View, c service.Caller, arn string) (*statev1.Record, error) {
	name, isOwn := strings.CutPrefix(arn, arnOf(c, ""))
	if r := v.Get(c.Key(statev1.Type_TYPE_METRIC_ALARM, name)); r != nil && isOwn {
		return r, nil
	}
	return nil, apierr.New(apierr.KindNotFound, "ResourceNotFoundException", "No alarm of this account and region has the ARN %s.", arn)
}

func addTags(a *cloudwatchv1.MetricAlarm, tags []*cloudwatchv1.Tag) error {
	if slices.ContainsFunc(tags, func(t *cloudwatchv1.Tag) bool { return service.IsReservedTag(t.GetKey()) }) {
		return invalidValue("Tag keys must not begin with the reserved prefix aws:")
	}
	a.Tags = service.WithTags(a.Tags, tags)
	if len(a.Tags) > maxTags {
		return invalidValue("An alarm can have at most %d tags", maxTags)
	}
	return nil
}

func (s *server) TagResource(ctx context.Context, req *cloudwatchv1.TagResourceRequest) (*cloudwatchv1.TagResourceResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, findByARN, req.GetResourceArn(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*cloudwatchv1.TagResourceResponse, error) {
		return &cloudwatchv1.TagResourceResponse{}, addTags(r.GetMetricAlarm(), req.GetTags())
	})
}

func (s *server) UntagResource(ctx context.Context, req *cloudwatchv1.UntagResourceRequest) (*cloudwatchv1.UntagResourceResponse, error) {
	return service.EditRecord(ctx, s.cfg, req, findByARN, req.GetResourceArn(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*cloudwatchv1.UntagResourceResponse, error) {
		a := r.GetMetricAlarm()
		a.Tags = service.WithoutTags(a.Tags, req.GetTagKeys()...)
		return &cloudwatchv1.UntagResourceResponse{}, nil
	})
}

func (s *server) ListTagsForResource(
	ctx context.Context, req *cloudwatchv1.ListTagsForResourceRequest,
) (*cloudwatchv1.ListTagsForResourceResponse, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg, findByARN, req.GetResourceArn())
	return &cloudwatchv1.ListTagsForResourceResponse{Tags: r.GetMetricAlarm().GetTags()}, err
}
