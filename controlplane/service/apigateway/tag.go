package apigateway

import (
	"context"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	maxAPITags     = 50
	maxAPITagKey   = 128
	maxAPITagValue = 256
)

// givenTags returns a copy of the tags in a create request, or nil if there are none.
func givenTags(tags *awsv1.StringMap) *awsv1.StringMap {
	if len(tags.GetEntries()) == 0 {
		return nil
	}
	return proto.CloneOf(tags)
}

var tagPattern = pattern.Lazy(`^[\p{L}\p{Z}\p{N}_.:/=+@-]*$`)

func errTooManyTags() error { return apierr.BadRequest("Maximum number of tags is %d", maxAPITags) }

// checkTags validates the tags in a request. Do not apply it to stored tags, because earlier releases accepted more
// characters.
func checkTags(tags map[string]string) error {
	if len(tags) > maxAPITags {
		return errTooManyTags()
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		value := tags[key]
		tooLong := len([]rune(key)) > maxAPITagKey || len([]rune(value)) > maxAPITagValue
		switch {
		case service.IsReservedTag(key):
			return apierr.BadRequest("Invalid tag key. Tag keys cannot start with 'aws:' (case insensitive)")
		case key == "" || tooLong || !tagPattern().MatchString(key+value):
			return apierr.BadRequest("Invalid tag key/value. Valid characters are letters, numbers, spaces, and the following: "+
				"_ . : / = + - @. Tag key can be up to %d characters. Tag value can be up to %d characters.",
				maxAPITagKey, maxAPITagValue)
		}
	}
	return nil
}

// tagsOf returns a pointer to the field that holds a record's tags.
func tagsOf(r *statev1.Record) **awsv1.StringMap {
	switch value := r.GetValue().(type) {
	case *statev1.Record_RestApi:
		return &value.RestApi.Tags
	case *statev1.Record_Stage:
		return &value.Stage.Tags
	case *statev1.Record_ApiKey:
		return &value.ApiKey.Key.Tags
	case *statev1.Record_UsagePlan:
		return &value.UsagePlan.Tags
	case *statev1.Record_VpcLink:
		return &value.VpcLink.Tags
	case *statev1.Record_ClientCertificate:
		return &value.ClientCertificate.Certificate.Tags
	case *statev1.Record_DomainName:
		return &value.DomainName.Domain.Tags
	}
	return &r.GetDomainNameAccessAssociation().Association.Tags
}

// findTagged finds the resource of an ARN such as
// arn:aws:apigateway:us-west-2::/restapis/a1b2c3d4e5/stages/prod.
func findTagged(v *state.View, who service.Caller, arn string) (*statev1.Record, error) {
	invalid := apierr.BadRequest("Invalid ARN specified in the request")
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 || parts[0] != "arn" || parts[2] != "apigateway" || parts[3] != who.Region {
		return nil, invalid
	}
	// Only the ARNs of private domain names and their dependent resources contain an account.
	if parts[4] == who.Account {
		if d, err := domainByARN(v, who.Region, arn); err == nil {
			return d.record, nil
		}
		if r := findAccess(v, who.Region, arn); r != nil {
			return r, nil
		}
	}
	path := strings.Split(parts[5], "/")
	if parts[4] != "" || len(path) < 3 || path[0] != "" {
		return nil, invalid
	}
	switch id := path[2]; {
	case path[1] == "restapis":
		a, err := findAPI(v, who, id, nil)
		switch {
		case err != nil:
			return nil, err
		case len(path) == 3:
			return a.record, nil
		case len(path) != 5 || path[3] != "stages":
		case a.child(statev1.Type_TYPE_STAGE, path[4]) == nil:
			return nil, errNoStage()
		default:
			return a.child(statev1.Type_TYPE_STAGE, path[4]), nil
		}
	case len(path) > 3:
	case path[1] == "apikeys":
		return findAPIKey(v, who, id)
	case path[1] == "usageplans":
		return owned(statev1.Type_TYPE_USAGE_PLAN, func() error { return apierr.NotFound("UsagePlan %s was not found", id) })(v, who, id)
	case path[1] == "vpclinks":
		return findVPCLink(v, who, id)
	case path[1] == "clientcertificates":
		return findClientCertificate(v, who, id)
	case path[1] == "domainnames":
		d, err := findDomain(v, who, id, "")
		if err != nil {
			return nil, errNoDomainName()
		}
		return d.record, nil
	}
	return nil, invalid
}

func (s *server) GetTags(ctx context.Context, req *apigatewayv1.GetTagsRequest) (*apigatewayv1.GetTagsResponse, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg, findTagged, req.GetResourceArn())
	if err != nil {
		return nil, err
	}
	return &apigatewayv1.GetTagsResponse{Tags: &awsv1.StringMap{Entries: (*tagsOf(r)).GetEntries()}}, nil
}

func (s *server) TagResource(ctx context.Context, req *apigatewayv1.TagResourceRequest) (*apigatewayv1.Empty, error) {
	if err := checkTags(req.GetTags().GetEntries()); err != nil {
		return nil, err
	}
	return s.retag(ctx, req, req.GetResourceArn(), func(tags map[string]string) {
		maps.Copy(tags, req.GetTags().GetEntries())
	})
}

func (s *server) UntagResource(ctx context.Context, req *apigatewayv1.UntagResourceRequest) (*apigatewayv1.Empty, error) {
	return s.retag(ctx, req, req.GetResourceArn(), func(tags map[string]string) {
		for _, key := range req.GetTagKeys() {
			delete(tags, key)
		}
	})
}

func (s *server) retag(
	ctx context.Context, req proto.Message, arn string, change func(tags map[string]string),
) (*apigatewayv1.Empty, error) {
	return service.Change(ctx, s.cfg, req, service.WithRecord(findTagged, arn, func(
		v *state.View, who service.Caller, r *statev1.Record,
	) (*service.Decision[*apigatewayv1.Empty], error) {
		tags := make(map[string]string)
		maps.Copy(tags, (*tagsOf(r)).GetEntries())
		change(tags)
		if len(tags) > maxAPITags {
			return nil, errTooManyTags()
		}
		after := &statev1.Record{Key: r.GetKey(), Value: proto.CloneOf(r).GetValue()}
		*tagsOf(after) = givenTags(&awsv1.StringMap{Entries: tags})
		txn := &statev1.Txn{Guards: []*statev1.Guard{service.GuardUnchanged(r)}, Puts: []*statev1.Record{after}}
		if id, _, ok := strings.Cut(r.GetKey().GetId(), "/"); ok && r.GetStage() != nil {
			touch(txn, v.Get(who.Key(statev1.Type_TYPE_REST_API, id)))
		}
		return service.NewDecision(txn, &apigatewayv1.Empty{}), nil
	}))
}
