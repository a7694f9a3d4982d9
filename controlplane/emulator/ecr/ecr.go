// Package ecr implements the repositories of Amazon Elastic Container Registry, which CDK creates when it
// bootstraps an account. The repositories hold no images: nothing can be pushed or pulled.
//
// The server is safe for concurrent use.
package ecr

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	ecrv1 "github.com/posternhq/postern/proto/postern/ecr/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type server struct {
	ecrv1.UnimplementedECRServer
	cfg service.Config
}

// New returns the service.
func New(cfg service.Config) ecrv1.ECRServer { return &server{cfg: cfg.WithDefaults()} }

func arnOf(c service.Caller, name string) string {
	return partition.ARN("ecr", c.Region, c.Account, "repository/"+name)
}

// find returns the record of a repository, by its name or its ARN.
func find(v *state.View, c service.Caller, name string) (*statev1.Record, error) {
	name = strings.TrimPrefix(name, arnOf(c, ""))
	if r := v.Get(c.Key(statev1.Type_TYPE_IMAGE_REPOSITORY, name)); r != nil {
		return r, nil
	}
	return nil, apierr.New(apierr.KindNotFound, "RepositoryNotFoundException",
		"The repository with name '%s' does not exist in the registry with id '%s'", name, c.Account)
}

func (s *server) CreateRepository(ctx context.Context, req *ecrv1.CreateRepositoryRequest) (*ecrv1.CreateRepositoryResponse, error) {
	return service.Change(ctx, s.cfg, req, func(
		v *state.View, c service.Caller,
	) (*service.Decision[*ecrv1.CreateRepositoryResponse], error) {
		name := req.GetRepositoryName()
		key := c.Key(statev1.Type_TYPE_IMAGE_REPOSITORY, name)
		if v.Get(key) != nil {
			return nil, apierr.AlreadyExists(apierr.New(apierr.KindExists, "RepositoryAlreadyExistsException",
				"The repository with name '%s' already exists in the registry with id '%s'", name, c.Account))
		}
		r := &ecrv1.Repository{
			RepositoryArn:      new(arnOf(c, name)),
			RegistryId:         &c.Account,
			RepositoryName:     &name,
			RepositoryUri:      new(c.Account + ".dkr.ecr." + c.Region + "." + partition.Of(c.Region).DNSSuffix + "/" + name),
			CreatedAt:          new(float64(s.cfg.Now().Unix())),
			ImageTagMutability: new(cmp.Or(req.GetImageTagMutability(), "MUTABLE")),
			ImageScanningConfiguration: &ecrv1.ImageScanningConfiguration{
				ScanOnPush: new(req.GetImageScanningConfiguration().GetScanOnPush()),
			},
			EncryptionConfiguration: cmp.Or(
				req.GetEncryptionConfiguration(),
				&ecrv1.EncryptionConfiguration{EncryptionType: new("AES256")},
			),
			Tags: req.GetTags(),

			ImageTagMutabilityExclusionFilters: req.GetImageTagMutabilityExclusionFilters(),
		}
		return service.NewDecision(service.CreateTxn(key, r), &ecrv1.CreateRepositoryResponse{Repository: r}), nil
	})
}

func (s *server) DescribeRepositories(
	ctx context.Context, req *ecrv1.DescribeRepositoriesRequest,
) (*ecrv1.DescribeRepositoriesResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	c, answer := service.CallerOf(ctx), &ecrv1.DescribeRepositoriesResponse{}
	for _, name := range req.GetRepositoryNames() {
		r, err := find(v, c, name)
		if err != nil {
			return nil, err
		}
		answer.Repositories = append(answer.Repositories, r.GetImageRepository())
	}
	if len(req.GetRepositoryNames()) > 0 {
		return answer, nil
	}
	var all []*ecrv1.Repository
	for r := range v.List(statev1.Type_TYPE_IMAGE_REPOSITORY, c.Account, c.Region, "") {
		all = append(all, r.GetImageRepository())
	}
	limit := int(cmp.Or(req.GetMaxResults(), 100))
	answer.Repositories, answer.NextToken = service.Page(all, (*ecrv1.Repository).GetRepositoryName, req.GetNextToken(), limit)
	return answer, nil
}

// DescribeImages makes up the images that CDK asks for, so that CDK neither builds nor pushes them.
func (s *server) DescribeImages(ctx context.Context, req *ecrv1.DescribeImagesRequest) (*ecrv1.DescribeImagesResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	if !s.cfg.UsesStandIns(v) || !strings.HasPrefix(req.GetRepositoryName(), "cdk-") {
		return nil, apierr.Unsupported("Postern does not implement DescribeImages, because its repositories hold no images")
	}
	answer := &ecrv1.DescribeImagesResponse{}
	for _, id := range req.GetImageIds() {
		image := &ecrv1.ImageDetail{RepositoryName: req.RepositoryName, ImageTags: []string{id.GetImageTag()}}
		answer.ImageDetails = append(answer.ImageDetails, image)
	}
	return answer, nil
}

func (s *server) DeleteRepository(ctx context.Context, req *ecrv1.DeleteRepositoryRequest) (*ecrv1.DeleteRepositoryResponse, error) {
	return service.Change(ctx, s.cfg, req, service.WithRecord(find, req.GetRepositoryName(), func(
		_ *state.View, _ service.Caller, r *statev1.Record,
	) (*service.Decision[*ecrv1.DeleteRepositoryResponse], error) {
		return service.NewDecision(service.DeleteTxn(r), &ecrv1.DeleteRepositoryResponse{Repository: r.GetImageRepository()}), nil
	}))
}

// change passes a repository to the callback how, and commits the changes that the callback makes. The
// callback's result becomes the response.
func change[A proto.Message](
	ctx context.Context, s *server, req proto.Message, name string, how func(*ecrv1.Repository) (A, error),
) (A, error) {
	return service.EditRecord(ctx, s.cfg, req, find, name, func(_ *state.View, _ service.Caller, r *statev1.Record) (A, error) {
		return how(r.GetImageRepository())
	})
}

func (s *server) PutImageTagMutability(
	ctx context.Context, req *ecrv1.PutImageTagMutabilityRequest,
) (*ecrv1.PutImageTagMutabilityResponse, error) {
	return change(ctx, s, req, req.GetRepositoryName(), func(r *ecrv1.Repository) (*ecrv1.PutImageTagMutabilityResponse, error) {
		r.ImageTagMutability = req.ImageTagMutability
		r.ImageTagMutabilityExclusionFilters = req.GetImageTagMutabilityExclusionFilters()
		return &ecrv1.PutImageTagMutabilityResponse{
			RegistryId:         r.RegistryId,
			RepositoryName:     r.RepositoryName,
			ImageTagMutability: r.ImageTagMutability,

			ImageTagMutabilityExclusionFilters: r.GetImageTagMutabilityExclusionFilters(),
		}, nil
	})
}

func (s *server) TagResource(ctx context.Context, req *ecrv1.TagResourceRequest) (*ecrv1.TagResourceResponse, error) {
	return change(ctx, s, req, req.GetResourceArn(), func(r *ecrv1.Repository) (*ecrv1.TagResourceResponse, error) {
		r.Tags = service.WithTags(r.GetTags(), req.GetTags())
		return &ecrv1.TagResourceResponse{}, nil
	})
}

func (s *server) UntagResource(ctx context.Context, req *ecrv1.UntagResourceRequest) (*ecrv1.UntagResourceResponse, error) {
	return change(ctx, s, req, req.GetResourceArn(), func(r *ecrv1.Repository) (*ecrv1.UntagResourceResponse, error) {
		r.Tags = service.WithoutTags(r.GetTags(), req.GetTagKeys()...)
		return &ecrv1.UntagResourceResponse{}, nil
	})
}

func (s *server) ListTagsForResource(
	ctx context.Context, req *ecrv1.ListTagsForResourceRequest,
) (*ecrv1.ListTagsForResourceResponse, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg, find, req.GetResourceArn())
	return &ecrv1.ListTagsForResourceResponse{Tags: r.GetImageRepository().GetTags()}, err
}

// FindParent implements stored.Parents for repositories.
func (s *server) FindParent(v *state.View, c service.Caller, name string) (*statev1.Record, error) {
	return find(v, c, name)
}
