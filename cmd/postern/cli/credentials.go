package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/posternhq/postern/internal/file/textfile"
	"github.com/posternhq/postern/internal/pattern"
)

// This file loads AWS credentials from the same sources as the SDK's default credential chain, except for
// the metadata services of EC2 and ECS. A command for a local cluster must not query those.

// callerConfig returns the region and the credentials that the AWS CLI would use, from the environment and
// the shared configuration files. The region may be empty, and the credentials may be nil, because postern
// dev needs none. A configuration that the AWS CLI rejects is an error.
func (f *Client) callerConfig(ctx context.Context) (region string, keys aws.CredentialsProvider, err error) {
	env, err := config.NewEnvConfig()
	if err != nil {
		return "", nil, fmt.Errorf("read AWS's settings from the environment: %w", err)
	}
	profile, err := readProfile(ctx, env)
	if err != nil {
		return "", nil, err
	}
	region = cmp.Or(env.Region, profile.Region)
	if env.Credentials.HasKeys() {
		return region, staticKeys(env.Credentials), nil
	}
	if os.Getenv("AWS_ACCESS_KEY_ID") != "" {
		return "", nil, Usagef("AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not")
	}
	if env.WebIdentityTokenFilePath != "" {
		err = unused("AWS_WEB_IDENTITY_TOKEN_FILE")
	} else if keys, err = f.profileKeys(&profile, cmp.Or(region, defaultRegion)); err != nil {
		err = fmt.Errorf("profile %s: %w", profile.Profile, err)
	}
	if errors.Is(err, errUnusedSource) && !f.needsKey(ctx) {
		return region, staticKeys(madeUpKey), nil
	}
	if err != nil {
		return "", nil, err
	}
	if keys == nil {
		return region, nil, refuseChosen("access key", "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", "AWS_PROFILE",
			"AWS_DEFAULT_PROFILE", "AWS_SHARED_CREDENTIALS_FILE")
	}
	return region, aws.NewCredentialsCache(keys), nil
}

// defaultRegion is the region that postern dev suggests.
const defaultRegion = "us-west-2"

// refuseChosen handles a missing AWS setting. If one of the given environment variables is set, the user
// has selected a profile or file that should have supplied the setting, so refuseChosen returns an error.
// Otherwise it returns nil, and the caller may use a default.
func refuseChosen(missing, fix string, variables ...string) error {
	for _, name := range variables {
		if value := os.Getenv(name); value != "" {
			return Usagef("%s=%s names no %s: add one there, or set %s", name, value, missing, fix)
		}
	}
	return nil
}

func staticKeys(keys aws.Credentials) aws.CredentialsProvider {
	return credentials.StaticCredentialsProvider{Value: keys}
}

// configuredEndpoint supplies the default of --api from the places where the AWS CLI also looks for its
// endpoint URL. AWS_ENDPOINT_URL_API_GATEWAY takes precedence over AWS_ENDPOINT_URL, and the AWS
// configuration file comes last.
type configuredEndpoint struct{}

// Validate implements kong.Resolver.
func (configuredEndpoint) Validate(*kong.Application) error { return nil }

// Resolve implements kong.Resolver. It ignores an unreadable configuration, which is reported when a call
// is signed.
func (configuredEndpoint) Resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	_, own := os.LookupEnv("POSTERN_API")
	_, general := os.LookupEnv("AWS_ENDPOINT_URL")
	url := os.Getenv("AWS_ENDPOINT_URL_API_GATEWAY")
	switch {
	case flag.Name != "api" || own || flag.Tag.Get("env") == "-":
		return nil, nil
	case url != "":
		return url, nil
	case general:
		return nil, nil
	}
	env, err := config.NewEnvConfig()
	if err != nil || env.IgnoreConfiguredEndpoints != nil && *env.IgnoreConfiguredEndpoints {
		return nil, nil
	}
	profile, err := readProfile(context.Background(), env)
	url, _, _ = profile.GetServiceBaseEndpoint(context.Background(), "API Gateway")
	if url = cmp.Or(url, profile.BaseEndpoint); err == nil && url != "" {
		return url, nil
	}
	return nil, nil
}

func readProfile(ctx context.Context, env config.EnvConfig) (config.SharedConfig, error) {
	// Check AWS_DEFAULT_PROFILE before AWS_PROFILE, as the AWS CLI does. The SDK for Go uses the opposite
	// order.
	name := cmp.Or(os.Getenv("AWS_DEFAULT_PROFILE"), env.SharedConfigProfile, config.DefaultSharedConfigProfile)
	keyFile := cmp.Or(underHome(env.SharedCredentialsFile), config.DefaultSharedCredentialsFilename())
	file := cmp.Or(underHome(env.SharedConfigFile), config.DefaultSharedConfigFilename())
	for _, name := range []string{keyFile, file} {
		text, err := textfile.ReadRaw(name)
		if _, tooLarge := errors.AsType[*textfile.SizeError](err); tooLarge {
			return config.SharedConfig{}, Usagef("%w", err)
		}
		if err != nil {
			// The file need not exist.
			continue
		}
		// Reject a file that is not plain UTF-8, because the SDK would silently miss its first profile, or
		// all profiles.
		if plain, err := textfile.Decode(text); err != nil || !bytes.Equal(plain, text) {
			return config.SharedConfig{}, Usagef(
				"%s: save it as UTF-8 without a byte-order mark, and with the line ends of this system", name)
		}
	}
	profile, err := loadProfile(ctx, name, keyFile, file)
	if missing, ok := errors.AsType[config.SharedConfigProfileNotExistError](err); ok && missing.Profile == name {
		if env.SharedConfigProfile == "" {
			return config.SharedConfig{}, nil
		}
		return profile, Usagef("AWS_PROFILE: there is no profile %s in %s or %s", name, file, keyFile)
	}
	if err != nil {
		return profile, fmt.Errorf("read the profile %s: %w", name, err)
	}
	return profile, nil
}

// quotedSection matches a header such as [profile "work"]. The AWS CLI writes quotes if a name contains a space.
var quotedSection = pattern.Lazy(`(?m)^[ \t]*\[(profile|services|sso-session)[ \t]+(?:"([^"\n]+)"|'([^'\n]+)')[ \t]*\]`)

// loadProfile reads a profile with the SDK. Unlike the AWS CLI, the SDK takes the quotes in a header for a part of the
// name. It reads only files, so it gets a private, temporary copy without such quotes.
func loadProfile(ctx context.Context, name, keyFile, configFile string) (config.SharedConfig, error) {
	if text, err := textfile.ReadRaw(configFile); err == nil && quotedSection().Match(text) {
		unquoted, err := os.CreateTemp("", "postern-aws-config-")
		if err != nil {
			return config.SharedConfig{}, err
		}
		defer os.Remove(unquoted.Name())
		_, err = unquoted.Write(quotedSection().ReplaceAll(text, []byte("[$1 $2$3]")))
		if err := errors.Join(err, unquoted.Close()); err != nil {
			return config.SharedConfig{}, err
		}
		configFile = unquoted.Name()
	}
	return config.LoadSharedConfigProfile(ctx, name, func(o *config.LoadSharedConfigOptions) {
		o.CredentialsFiles = []string{keyFile}
		o.ConfigFiles = []string{configFile}
	})
}

// underHome expands a leading ~ as the AWS CLI does, because variables are not always set by a shell.
func underHome(name string) string {
	rest, ok := strings.CutPrefix(name, "~/")
	home, err := os.UserHomeDir()
	if !ok || err != nil {
		return name
	}
	return filepath.Join(home, rest)
}

// errUnusedSource is returned for a source of credentials that only AWS can serve, such as single sign-on.
var errUnusedSource = errors.New("postern does not use it")

func unused(setting string) error {
	return Usagef("%s: %w; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile with an access key", setting, errUnusedSource)
}

// profileKeys returns the credentials of a profile, nil if it names none.
func (f *Client) profileKeys(p *config.SharedConfig, region string) (aws.CredentialsProvider, error) {
	switch {
	case p.Source != nil:
		source, err := f.profileKeys(p.Source, region)
		if err != nil {
			return nil, fmt.Errorf("source_profile: %w", err)
		}
		return f.assumeRole(p, source, region)
	case p.Credentials.HasKeys():
		return staticKeys(p.Credentials), nil
	case p.CredentialProcess != "":
		return processcreds.NewProvider(p.CredentialProcess), nil
	case p.CredentialSource == "Environment":
		return nil, Usagef("credential_source: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not set")
	}
	for _, s := range []struct{ name, value string }{
		{"credential_source", p.CredentialSource}, {"web_identity_token_file", p.WebIdentityTokenFile}, {"login_session", p.LoginSession},
		{"sso_session", p.SSOSessionName}, {"sso_start_url", p.SSOStartURL}, {"role_arn", p.RoleARN},
	} {
		if s.value != "" {
			return nil, unused(s.name)
		}
	}
	return nil, nil
}

// assumeRole returns credentials for the role in a profile. It requests them from the cluster's own STS. A cluster
// without authentication rarely has a role that is meant for AWS, and then gets a made-up key.
func (f *Client) assumeRole(p *config.SharedConfig, source aws.CredentialsProvider, region string) (aws.CredentialsProvider, error) {
	cluster, err := f.awsConfig(region, source)
	if err != nil {
		return nil, err
	}
	role := stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cluster), p.RoleARN, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName = p.RoleSessionName
		if p.RoleDurationSeconds != nil {
			o.Duration = *p.RoleDurationSeconds
		}
		if p.ExternalID != "" {
			o.ExternalID = &p.ExternalID
		}
		if p.MFASerial != "" {
			o.SerialNumber = &p.MFASerial
			o.TokenProvider = func() (string, error) {
				if !f.needsKey(context.Background()) {
					return "", errUnusedSource
				}
				Fprintf(os.Stderr, "MFA code for %s: ", p.MFASerial)
				var code string
				_, err := fmt.Scanln(&code)
				return code, err
			}
		}
	})
	return aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
		key, err := role.Retrieve(ctx)
		if err != nil && !f.needsKey(ctx) {
			return madeUpKey, nil
		}
		return key, err
	}), nil
}

// signatures signs calls with the caller's access key, if there is one.
type signatures struct {
	// keys is nil if there are no credentials.
	keys aws.CredentialsProvider
	// optional is true if no profile was selected explicitly. If the default profile then needs a role or a
	// login, calls are sent unsigned, which a cluster without authentication accepts.
	optional bool
}

func (f *Client) signatures() (signatures, error) {
	_, keys, err := f.callerConfig(context.Background())
	optional := os.Getenv("AWS_PROFILE") == "" && os.Getenv("AWS_DEFAULT_PROFILE") == ""
	if err != nil && optional {
		return signatures{}, nil
	}
	return signatures{keys, optional}, err
}

// key implements grpcsig.Keys.
func (s signatures) key(ctx context.Context) (aws.Credentials, error) {
	if s.keys == nil {
		return aws.Credentials{}, nil
	}
	key, err := s.keys.Retrieve(ctx)
	if err != nil && s.optional {
		return aws.Credentials{}, nil
	}
	return key, err
}
