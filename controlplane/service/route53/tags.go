package route53

import (
	"context"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are AWS's limits on tags and tag requests.
const (
	// maxTags is the limit per resource.
	maxTags     = 50
	maxTagKey   = 128
	maxTagValue = 256
	maxTaggedID = 32
	// maxTaggedResources is the limit per request.
	maxTaggedResources = 10
)

// tagged returns a Finder for the resource in a tag operation, given the request's resource type. Unlike
// other operations, tag operations do not accept the prefix "/hostedzone/" in a zone ID.
func tagged(kind string) service.Finder {
	return func(v *state.View, c service.Caller, id string) (*statev1.Record, error) {
		switch {
		case kind == "healthcheck":
			return findCheck(v, c, id)
		case kind == "healthchecksource":
			return findSource(v, c, id)
		case kind != "hostedzone":
			return nil, invalidMember(kind, "resourceType", "satisfy enum value set: [healthcheck, hostedzone]")
		case len(id) > maxTaggedID:
			return nil, invalidMember(id, "resourceId", "have length less than or equal to 32")
		}
		return zoneByID(v, c, id)
	}
}

func invalidMember(value, name, must string) error {
	return invalidInput("1 validation error detected: Value '%s' at '%s' failed to satisfy constraint: Member must %s", value, name, must)
}

func checkTags(tags []*route53v1.Tag) error {
	seen := map[string]bool{}
	for _, t := range tags {
		key := t.GetKey()
		switch {
		case key == "" || utf8.RuneCountInString(key) > maxTagKey:
			return invalidInput("A tag key of 1 to %d characters is required", maxTagKey)
		case utf8.RuneCountInString(t.GetValue()) > maxTagValue:
			return invalidInput("The value of the tag '%s' is longer than %d characters", key, maxTagValue)
		case service.IsReservedTag(key):
			return invalidInput("The tag key '%s' is invalid: the prefix aws: is reserved", key)
		case seen[key]:
			return invalidInput("The tag key '%s' occurs more than once", key)
		}
		seen[key] = true
	}
	return nil
}

// tagsOf returns a pointer to the tags of a zone, a health check or a health check source.
func tagsOf(r *statev1.Record) *map[string]string {
	switch {
	case r.GetHealthCheck() != nil:
		return &r.GetHealthCheck().Tags
	case r.GetHealthCheckSource() != nil:
		return &r.GetHealthCheckSource().Tags
	}
	return &r.GetHostedZone().Tags
}

func shownTags(kind string, r *statev1.Record) *route53v1.ResourceTagSet {
	tags := *tagsOf(r)
	set := &route53v1.ResourceTagSet{ResourceType: &kind, ResourceId: new(r.GetKey().GetId())}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		set.Tags = append(set.Tags, &route53v1.Tag{Key: new(key), Value: new(tags[key])})
	}
	return set
}

// ChangeTagsForResource removes tags from a resource, and then adds or replaces others.
func (s *server) ChangeTagsForResource(
	ctx context.Context, req *route53v1.ChangeTagsForResourceRequest,
) (*route53v1.ChangeTagsForResourceResponse, error) {
	if len(req.GetAddTags())+len(req.GetRemoveTagKeys()) == 0 {
		return nil, invalidInput("The request must contain tags to add or tag keys to remove")
	}
	if err := checkTags(req.GetAddTags()); err != nil {
		return nil, err
	}
	return service.EditRecord(ctx, s.cfg, req, tagged(req.GetResourceType()), req.GetResourceId(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*route53v1.ChangeTagsForResourceResponse, error) {
		tags := map[string]string{}
		maps.Copy(tags, *tagsOf(r))
		for _, key := range req.GetRemoveTagKeys() {
			delete(tags, key)
		}
		for _, t := range req.GetAddTags() {
			tags[t.GetKey()] = t.GetValue()
		}
		if len(tags) > maxTags {
			return nil, invalidInput("A resource can have at most %d tags", maxTags)
		}
		*tagsOf(r) = tags
		return &route53v1.ChangeTagsForResourceResponse{}, nil
	})
}

// ListTagsForResource returns the tags of a resource, ordered by key.
func (s *server) ListTagsForResource(
	ctx context.Context, req *route53v1.ListTagsForResourceRequest,
) (*route53v1.ListTagsForResourceResponse, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg, tagged(req.GetResourceType()), req.GetResourceId())
	if err != nil {
		return nil, err
	}
	return &route53v1.ListTagsForResourceResponse{ResourceTagSet: shownTags(req.GetResourceType(), r)}, nil
}

// ListTagsForResources returns the tags of up to 10 resources. It fails if one of them
// does not exist.
func (s *server) ListTagsForResources(
	ctx context.Context, req *route53v1.ListTagsForResourcesRequest,
) (*route53v1.ListTagsForResourcesResponse, error) {
	switch n := len(req.GetResourceIds()); {
	case n == 0:
		return nil, invalidInput("The request must contain at least one resource id")
	case n > maxTaggedResources:
		return nil, invalidInput(
			"Invalid XML ; cvc-complex-type.2.4.f: 'ResourceId' can occur a maximum of '%d' times in the current sequence. This limit was exceeded. No child element is expected at this point.",
			maxTaggedResources)
	}
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	answer := &route53v1.ListTagsForResourcesResponse{}
	for _, id := range req.GetResourceIds() {
		r, err := tagged(req.GetResourceType())(v, service.CallerOf(ctx), id)
		if err != nil {
			return nil, err
		}
		answer.ResourceTagSets = append(answer.ResourceTagSets, shownTags(req.GetResourceType(), r))
	}
	return answer, nil
}
