package elbv2

import (
	"context"
	"errors"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/service"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func withTags(tags map[string]string, more []*elbv2v1.Tag) (map[string]string, error) {
	all, err := service.MergeTags(tags, service.TagMap(more))
	switch {
	case errors.Is(err, service.ErrTooManyTags):
		return nil, refuse("TooManyTags", "Invalid tags: %v", err)
	case err != nil:
		return nil, invalid("Invalid tags: %v", err)
	}
	return all, nil
}

// tagged returns the record that holds the resource with the given ARN.
func (s scope) tagged(arn string) (*statev1.Record, error) {
	switch balancing.ResourceOf(arn)[0] {
	case "targetgroup":
		return s.group(arn)
	case "listener":
		return s.listenerRecord(arn)
	case "listener-rule":
		return s.ruleRecord(arn)
	}
	return s.balancer(arn)
}

func (w *write) editTags(arns []string, edit func(map[string]string) (map[string]string, error)) error {
	for _, arn := range arns {
		r, err := w.tagged(arn)
		if err != nil {
			return err
		}
		tags := balancing.TagsOf(w.open(r), arn)
		if tags == nil {
			return refuse("OperationNotPermitted", "Default rule '%s' cannot be tagged", arn)
		}
		if *tags, err = edit(*tags); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) AddTags(ctx context.Context, req *elbv2v1.AddTagsRequest) (*elbv2v1.AddTagsResponse, error) {
	return change(ctx, s, req, func(w *write) (*elbv2v1.AddTagsResponse, error) {
		return &elbv2v1.AddTagsResponse{}, w.editTags(req.GetResourceArns(), func(tags map[string]string) (map[string]string, error) {
			return withTags(tags, req.GetTags())
		})
	})
}

func (s *server) RemoveTags(ctx context.Context, req *elbv2v1.RemoveTagsRequest) (*elbv2v1.RemoveTagsResponse, error) {
	return change(ctx, s, req, func(w *write) (*elbv2v1.RemoveTagsResponse, error) {
		return &elbv2v1.RemoveTagsResponse{}, w.editTags(req.GetResourceArns(), func(tags map[string]string) (map[string]string, error) {
			for _, key := range req.GetTagKeys() {
				delete(tags, key)
			}
			return tags, nil
		})
	})
}

func (s *server) DescribeTags(ctx context.Context, req *elbv2v1.DescribeTagsRequest) (*elbv2v1.DescribeTagsResponse, error) {
	in, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	answer := &elbv2v1.DescribeTagsResponse{}
	for _, arn := range req.GetResourceArns() {
		r, err := in.tagged(arn)
		if err != nil {
			return nil, err
		}
		described := &elbv2v1.TagDescription{ResourceArn: &arn}
		if tags := balancing.TagsOf(r, arn); tags != nil {
			described.Tags = pairs(*tags, func(key, value *string) *elbv2v1.Tag { return &elbv2v1.Tag{Key: key, Value: value} })
		}
		answer.TagDescriptions = append(answer.TagDescriptions, described)
	}
	return answer, nil
}
