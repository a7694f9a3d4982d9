package ec2

import (
	"context"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/image"
	"github.com/posternhq/postern/internal/pattern"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// Postern has no list of instance types. It derives what clients ask about from the name of a type.
var (
	typeFormat    = pattern.Lazy(`^[a-z][a-z0-9-]*\.(nano|micro|small|medium|large|[0-9]*xlarge|metal(-[0-9]+xl)?)$`)
	armType       = pattern.Lazy(`^(a1\.|[a-z]+[0-9]+g)`)
	burstableType = pattern.Lazy(`^t[0-9]`)
)

func architectureOf(instanceType string) string {
	if armType().MatchString(instanceType) {
		return image.ARM
	}
	return image.X86
}

// checkInstanceType returns an error unless the type is well formed and can run an image of the given
// architecture. An empty architecture fits every type.
func checkInstanceType(instanceType, architecture string) error {
	if !typeFormat().MatchString(instanceType) {
		return invalidValue("Invalid value '%s' for InstanceType.", instanceType)
	}
	if own := architectureOf(instanceType); architecture != "" && architecture != own {
		return invalidValue(
			"The architecture '%s' of the specified instance type does not match the architecture '%s' of the specified AMI. "+
				"Specify an instance type and an AMI that have matching architectures, and try again.", own, architecture)
	}
	return nil
}

// DescribeInstanceTypes describes the types that the request names. Terraform calls it for every instance.
func (s *server) DescribeInstanceTypes(
	ctx context.Context, req *ec2v1.DescribeInstanceTypesRequest,
) (*ec2v1.DescribeInstanceTypesResponse, error) {
	if _, _, err := s.read(ctx, req.DryRun); err != nil {
		return nil, err
	}
	if len(req.GetInstanceTypes()) == 0 || len(req.GetFilters()) > 0 {
		return nil, apierr.Unsupported("Postern has no list of instance types to search: name the types, and leave out filters.")
	}
	response := &ec2v1.DescribeInstanceTypesResponse{}
	for _, name := range req.GetInstanceTypes() {
		if !typeFormat().MatchString(name) {
			return nil, apierr.New(apierr.KindInvalid, "InvalidInstanceType",
				"The following supplied instance types do not exist: [%s]", name)
		}
		response.InstanceTypes = append(response.InstanceTypes, &ec2v1.InstanceTypeInfo{
			InstanceType:                  &name,
			BurstablePerformanceSupported: new(burstableType().MatchString(name)),
			ProcessorInfo:                 &ec2v1.ProcessorInfo{SupportedArchitectures: []string{architectureOf(name)}},
			SupportedRootDeviceTypes:      []string{"ebs"},
			SupportedVirtualizationTypes:  []string{"hvm"},
		})
	}
	return response, nil
}
