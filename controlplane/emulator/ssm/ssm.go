// Package ssm implements the Parameter Store of AWS Systems Manager.
//
// The current version of a parameter is a record under its name, and each earlier version is a separate
// record. SecureString values are sealed with the cluster's key. Labels, parameter policies and AWS's
// public parameters are not supported.
//
// The server is safe for concurrent use.
package ssm

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/image"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type server struct {
	ssmv1.UnimplementedSSMServer
	cfg service.Config
}

// New returns the service.
func New(cfg service.Config) ssmv1.SSMServer { return &server{cfg: cfg.WithDefaults()} }

const secure = "SecureString"

func invalid(format string, args ...any) error { return apierr.Validation(format, args...) }

func notFound() error { return apierr.New(apierr.KindNotFound, "ParameterNotFound", "") }

func arnOf(c service.Caller, name string) string {
	return partition.ARN("ssm", c.Region, c.Account, "parameter/"+strings.TrimPrefix(name, "/"))
}

// named returns the name of a parameter, given its name or its ARN in the caller's account. A hierarchical
// name begins with a slash, which its ARN omits.
func named(c service.Caller, text string) string {
	name, isARN := strings.CutPrefix(text, arnOf(c, ""))
	if isARN && strings.Contains(name, "/") {
		return "/" + name
	}
	return name
}

var nameOf = pattern.Lazy(`^(/?[a-zA-Z0-9_.-]+)+$`)

const (
	maxLevels   = 15
	maxVersions = 100
)

// checkName refuses names that AWS refuses for a new parameter.
func checkName(name string) error {
	bare := strings.ToLower(strings.TrimPrefix(name, "/"))
	switch {
	case strings.HasPrefix(bare, "aws") && name[0] == '/':
		return apierr.New(apierr.KindAccessDenied, "", "No access to reserved parameter name: %s.", name)
	case strings.HasPrefix(bare, "aws"), strings.HasPrefix(bare, "ssm"), !nameOf().MatchString(name):
		return invalid(`Parameter name: can't be prefixed with "aws" or "ssm" (case-insensitive). If formed as a path, it can consist of sub-paths ` +
			`divided by slash symbol; each sub-path can be formed as a mix of letters, numbers and the following 3 symbols .-_`)
	case name[0] != '/' && strings.Contains(name, "/"):
		return invalid("Parameter name must be a fully qualified name.")
	case strings.Count(name, "/") > maxLevels:
		return apierr.New(apierr.KindInvalid, "HierarchyLevelLimitExceededException",
			"A parameter name can have at most %d levels", maxLevels)
	}
	return nil
}

func versionID(name string, version int64) string { return fmt.Sprintf("%s:%010d", name, version) }

// find returns the record of a parameter, or of the version that its name selects (NAME:VERSION).
func find(v *state.View, c service.Caller, text string) (r *statev1.Record, selector string, err error) {
	name, wanted, selected := strings.Cut(named(c, text), ":")
	current := v.Get(c.Key(statev1.Type_TYPE_PARAMETER, name))
	if strings.HasPrefix(name, image.ParameterPrefix) {
		current = publicParameters(c.Region)[name]
	}
	if current == nil {
		return nil, "", notFound()
	}
	if !selected {
		return current, "", nil
	}
	version, err := strconv.ParseInt(wanted, 10, 64)
	if err == nil && version == current.GetParameter().GetVersion().GetVersion() {
		return current, ":" + wanted, nil
	}
	if r = v.Get(c.Key(statev1.Type_TYPE_PARAMETER_VERSION, versionID(name, version))); err != nil || r == nil {
		return nil, "", apierr.New(apierr.KindNotFound, "ParameterVersionNotFound",
			"Systems Manager could not find version %s of %s. Verify the version and try again.", wanted, name)
	}
	return r, ":" + wanted, nil
}

// versions returns the records of all versions of a parameter, the oldest first.
func versions(v *state.View, c service.Caller, current *statev1.Record) []*statev1.Record {
	older := slices.Collect(v.List(statev1.Type_TYPE_PARAMETER_VERSION, c.Account, c.Region, current.GetKey().GetId()+":"))
	return append(older, current)
}

// value returns the value of a version, as the caller may see it.
func (s *server) value(c service.Caller, p *statev1.Parameter, decrypt *bool) (string, error) {
	if p.GetVersion().GetType() != secure {
		return p.GetVersion().GetValue(), nil
	}
	if decrypt == nil || !*decrypt {
		return base64.StdEncoding.EncodeToString(p.GetSecret().GetBox()), nil
	}
	return identity.Parameter.Open(s.cfg.Keyring, c.Account, c.Region, p.GetVersion().GetName(), p.GetSecret())
}

func (s *server) shown(c service.Caller, r *statev1.Record, selector string, decrypt *bool) (*ssmv1.Parameter, error) {
	p := r.GetParameter().GetVersion()
	value, err := s.value(c, r.GetParameter(), decrypt)
	if err != nil {
		return nil, apierr.Internal("value of parameter %s: %v", p.GetName(), err)
	}
	shown := &ssmv1.Parameter{
		Name:             p.Name,
		Type:             p.Type,
		Value:            &value,
		Version:          p.Version,
		LastModifiedDate: p.LastModifiedDate,
		Arn:              new(arnOf(service.Caller{Account: r.GetKey().GetAccount(), Region: c.Region}, p.GetName())),
		DataType:         p.DataType,
	}
	if selector != "" {
		shown.Selector = &selector
	}
	return shown, nil
}
