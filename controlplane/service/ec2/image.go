package ec2

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/image"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// findImage returns the image that a request names by its ID, or as resolve:ssm:PARAMETER. Every well-formed ID
// is accepted, because Postern cannot know which images exist on AWS.
func findImage(v *state.View, c service.Caller, id string) (*ec2v1.Image, error) {
	if name, ok := strings.CutPrefix(id, "resolve:ssm:"); ok {
		own := v.Get(c.Key(statev1.Type_TYPE_PARAMETER, name)).GetParameter().GetVersion().GetValue()
		if id = cmp.Or(image.Parameters(c.Region)[name], own); id == "" {
			return nil, invalidValue("The parameter %s, which is to contain the ID of the image, does not exist.", name)
		}
	}
	if id == "" {
		return nil, missingParameter("ImageId")
	}
	if err := image.ID.Check(id); err != nil {
		return nil, err
	}
	return cmp.Or(image.Find(c.Region, id), image.Unlisted(id)), nil
}

var imageFilters = members[*ec2v1.Image](
	"architecture", "creation-date", "description", "ena-support", "hypervisor", "image-id", "image-type", "is-public=public",
	"name", "owner-alias=image_owner_alias", "owner-id", "platform", "platform-details", "root-device-name", "root-device-type",
	"state", "virtualization-type", "block-device-mapping.device-name",
	"block-device-mapping.delete-on-termination=block_device_mappings.ebs.delete_on_termination",
	"block-device-mapping.encrypted=block_device_mappings.ebs.encrypted",
	"block-device-mapping.volume-size=block_device_mappings.ebs.volume_size",
	"block-device-mapping.volume-type=block_device_mappings.ebs.volume_type",
).and(filters[*ec2v1.Image]{"product-code": nothing[*ec2v1.Image]}).withTags()

// DescribeImages lists the public images of package image, and any other image that the request names by ID.
func (s *server) DescribeImages(ctx context.Context, req *ec2v1.DescribeImagesRequest) (*ec2v1.DescribeImagesResponse, error) {
	images := listing[*ec2v1.Image]{
		kind:         image.ID,
		idsParameter: "imageIds",
		id:           (*ec2v1.Image).GetImageId,
		filters:      imageFilters,
		all: func(_ *server, _ *state.View, c service.Caller) []*ec2v1.Image {
			all := image.All(c.Region)
			for _, id := range edited(req.GetImageIds(), nil, nil) {
				if image.Find(c.Region, id) == nil {
					all = append(all, image.Unlisted(id))
				}
			}
			return all
		},
	}
	found, next, err := describe(ctx, s, images, req, req.GetImageIds())
	if owners := req.GetOwners(); len(owners) > 0 {
		found = keep(found, func(i *ec2v1.Image) bool {
			return i.OwnerId == nil || slices.Contains(owners, i.GetOwnerId()) || slices.Contains(owners, i.GetImageOwnerAlias())
		})
	}
	return &ec2v1.DescribeImagesResponse{Images: found, NextToken: next}, err
}
