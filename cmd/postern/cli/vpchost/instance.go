package vpchost

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// identityVariables lists the prefixes of the variables through which AWS's tools could find the user's own
// credentials or region.
var identityVariables = []string{
	"AWS_ACCESS_KEY", "AWS_SECRET_", "AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN", "AWS_CREDENTIAL_", "AWS_PROFILE", "AWS_DEFAULT_PROFILE",
	"AWS_ROLE_", "AWS_WEB_IDENTITY_", "AWS_CONTAINER_", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_REGION",
	"AWS_DEFAULT_REGION", "AWS_EC2_METADATA_", "AWS_ENDPOINT_URL=",
}

// assumeInstanceRole gives the programs at an EC2 instance the credentials of the instance's role instead of the user's, and
// none if the instance has no role.
func (h *Host) assumeInstanceRole(ctx context.Context, g *cli.Globals, admin adminv1.AdminClient) error {
	session, err := admin.CreateInstanceSession(ctx, &adminv1.CreateInstanceSessionRequest{InstanceId: h.place.Instance})
	if err != nil {
		return err
	}
	if reason := session.GetRoleError(); reason != "" {
		g.Complain(fmt.Errorf("the program gets no AWS credentials, because %s", reason))
	}
	h.environment = withSession(h.environment, session, h.options.API[0])
	return nil
}

// withSession replaces the AWS identity in an environment by the session of an instance. It also points AWS's tools
// to the cluster at endpoint, because the user's configuration file, which may have done so, no longer applies.
func withSession(base []string, session *adminv1.CreateInstanceSessionResponse, endpoint string) []string {
	env := slices.DeleteFunc(slices.Clone(base), func(variable string) bool {
		return slices.ContainsFunc(identityVariables, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	})
	env = append(env,
		"AWS_ENDPOINT_URL="+endpoint,
		"AWS_REGION="+session.GetRegion(),
		"AWS_DEFAULT_REGION="+session.GetRegion(),
		"AWS_CONFIG_FILE="+os.DevNull,
		"AWS_SHARED_CREDENTIALS_FILE="+os.DevNull,
		// If this machine is itself an EC2 instance, its metadata service would return real credentials.
		"AWS_EC2_METADATA_DISABLED=true",
	)
	if session.GetAccessKeyId() == "" {
		return env
	}
	return append(env,
		"AWS_ACCESS_KEY_ID="+session.GetAccessKeyId(),
		"AWS_SECRET_ACCESS_KEY="+session.GetSecretAccessKey(),
		"AWS_SESSION_TOKEN="+session.GetSessionToken(),
	)
}
