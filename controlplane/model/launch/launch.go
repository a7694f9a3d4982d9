// Package launch resolves what a request to launch EC2 instances refers to: a launch template and an instance
// profile. The EC2 service and package auth share it, so that permissions are checked for exactly what the
// instances get. It is pure: the result depends only on a View.
package launch

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// TemplateRef names a launch template by its ID or by its name.
type TemplateRef interface {
	GetLaunchTemplateId() string
	GetLaunchTemplateName() string
}

// Template returns the record of a launch template of an account.
func Template(v *state.View, account, region string, ref TemplateRef) (*statev1.Record, error) {
	id, name := ref.GetLaunchTemplateId(), ref.GetLaunchTemplateName()
	if (id == "") == (name == "") {
		return nil, apierr.New(apierr.KindInvalid, "InvalidParameterCombination",
			"The request must contain exactly one of launchTemplateId and launchTemplateName")
	}
	for r := range v.List(statev1.Type_TYPE_LAUNCH_TEMPLATE, account, region, "") {
		if t := r.GetLaunchTemplate().GetTemplate(); t.GetLaunchTemplateId() == id || t.GetLaunchTemplateName() == name {
			return r, nil
		}
	}
	if id != "" {
		return nil, cmp.Or(ec2kind.LaunchTemplate.Check(id), ec2kind.LaunchTemplate.Missing(id))
	}
	return nil, apierr.New(apierr.KindNotFound, "InvalidLaunchTemplateName.NotFoundException",
		"The specified launch template, with template name %s, does not exist.", name)
}

// Version returns a version of a template. The version is a number, $Latest, or $Default, which is also the
// meaning of the empty string.
func Version(t *statev1.LaunchTemplate, version string) (*ec2v1.LaunchTemplateVersion, error) {
	switch version {
	case "", "$Default":
		version = strconv.FormatInt(t.GetTemplate().GetDefaultVersionNumber(), 10)
	case "$Latest":
		version = strconv.FormatInt(t.GetTemplate().GetLatestVersionNumber(), 10)
	}
	for _, one := range t.GetVersions() {
		if strconv.FormatInt(one.GetVersionNumber(), 10) == version {
			return one, nil
		}
	}
	return nil, apierr.New(apierr.KindNotFound, "InvalidLaunchTemplateId.VersionNotFound",
		"The specified launch template version %s does not exist.", version)
}

// Request returns a request with the values of its launch template filled in. The request's own values win. In
// the result, the template is given by its ID and a version number.
func Request(v *state.View, account, region string, req *ec2v1.RunInstancesRequest) (*ec2v1.RunInstancesRequest, error) {
	if req.GetLaunchTemplate() == nil {
		return req, nil
	}
	r, err := Template(v, account, region, req.GetLaunchTemplate())
	if err != nil {
		return nil, err
	}
	version, err := Version(r.GetLaunchTemplate(), req.GetLaunchTemplate().GetVersion())
	if err != nil {
		return nil, err
	}
	// The fields of a template have the same names as those of a request, so JSON converts between them.
	full := &ec2v1.RunInstancesRequest{}
	text, err := protojson.Marshal(version.GetLaunchTemplateData())
	if err == nil {
		err = protojson.Unmarshal(text, full)
	}
	if err != nil {
		return nil, fmt.Errorf("read launch template %s: %w", version.GetLaunchTemplateId(), err)
	}
	tags := slices.Concat(full.GetTagSpecifications(), req.GetTagSpecifications())
	Override(full, req)
	full.TagSpecifications = tags
	full.LaunchTemplate = &ec2v1.LaunchTemplateSpecification{
		LaunchTemplateId: version.LaunchTemplateId,
		Version:          new(strconv.FormatInt(version.GetVersionNumber(), 10)),
	}
	return full, nil
}

// Override replaces the top-level fields of base by copies of the fields that are set in over.
func Override[M proto.Message](base, over M) {
	for field, value := range proto.Clone(over).ProtoReflect().Range {
		base.ProtoReflect().Set(field, value)
	}
}

// Profile returns the instance profile of an account that a request names by name or by ARN, or nil if there is
// none.
func Profile(v *state.View, account string, spec *ec2v1.IamInstanceProfileSpecification) *statev1.InstanceProfile {
	name := spec.GetName()
	if spec.GetArn() != "" {
		owner, _, inARN, ok := identity.SplitARN(identity.GlobalARN(spec.GetArn()), "instance-profile")
		if !ok || owner != account {
			return nil
		}
		name = inARN
	}
	return v.Get(identity.NamedKey(statev1.Type_TYPE_INSTANCE_PROFILE, account, name)).GetInstanceProfile()
}
