package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/config"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/envelope"
)

// Regional is the --region flag of commands that work on the resources of one region.
type Regional struct {
	Region Region `env:"-" help:"AWS region. The default is the AWS CLI's region (from AWS_REGION, AWS_DEFAULT_REGION or the profile), or us-west-2." placeholder:"REGION"`
}

// Region is the name of an AWS region. It is empty if the flag was not given.
type Region string

// Validate is called by kong.
func (r Region) Validate() error {
	if r != "" && !envelope.IsRegion(string(r)) {
		return fmt.Errorf("%q is not a region, such as us-west-2", string(r))
	}
	return nil
}

// InRegion returns a context whose gRPC calls go to the selected region.
func (f *Regional) InRegion(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, envelope.Region, f.Selected(ctx))
}

// Selected returns the region that the flag names, or else the default region.
func (f *Regional) Selected(ctx context.Context) string {
	return cmp.Or(string(f.Region), configuredRegion(ctx), defaultRegion)
}

// configuredRegion returns the AWS CLI's region, or an empty string. It ignores errors in the
// configuration, because they are reported when a call is signed.
func configuredRegion(ctx context.Context) string {
	env, err := config.NewEnvConfig()
	if err != nil {
		return ""
	}
	profile, _ := readProfile(ctx, env)
	return cmp.Or(env.Region, profile.Region)
}
