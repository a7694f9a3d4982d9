package iam

import (
	"fmt"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/launch"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// instanceSessionSeconds is about the lifetime of the credentials that EC2 gives to an instance.
const instanceSessionSeconds = 6 * 3600

// InstanceSession issues temporary credentials for the role of an EC2 instance. As on AWS, the session is named
// after the instance. The Txn is nil, and the response has no credentials, if the instance has no role that EC2
// can assume.
func InstanceSession(
	cfg service.Config, v *state.View, record *statev1.Record,
) (*adminv1.CreateInstanceSessionResponse, *statev1.Txn, error) {
	k := state.KeyOf(record.GetKey())
	response := &adminv1.CreateInstanceSessionResponse{Region: k.Region}
	instance := record.GetInstance().GetInstance()
	if instance.GetIamInstanceProfile() == nil {
		return response, nil, nil
	}
	role, err := instanceRole(v, k, instance)
	if err != nil {
		response.RoleError = err.Error()
		return response, nil, nil
	}
	session := &statev1.Session{Account: k.Account, Role: role.GetName(), PrincipalId: role.GetId(), Name: k.ID}
	// Count the session against the instance's limit on live sessions, rather than against the role's.
	owner := &identity.Holder{Role: &statev1.Role{Id: k.ID}}
	txn := &statev1.Txn{}
	made, err := begin(cfg, v, txn, owner, session, instanceSessionSeconds)
	if err != nil {
		return nil, nil, err
	}
	response.AccessKeyId = made.GetAccessKeyId()
	response.SecretAccessKey = made.GetSecretAccessKey()
	response.SessionToken = made.GetSessionToken()
	return response, txn, nil
}

// InstanceRoleARN returns the ARN of the role whose credentials an instance has, or "" if it has none.
func InstanceRoleARN(v *state.View, record *statev1.Record) string {
	k := state.KeyOf(record.GetKey())
	instance := record.GetInstance().GetInstance()
	if instance.GetIamInstanceProfile() == nil {
		return ""
	}
	role, err := instanceRole(v, k, instance)
	if err != nil {
		return ""
	}
	return identity.RoleARN(k.Account, role.GetPath(), role.GetName())
}

// instanceRole returns the role in an instance's profile, or the reason why programs at the instance cannot get
// that role's credentials.
func instanceRole(v *state.View, k state.Key, instance *ec2v1.Instance) (*statev1.Role, error) {
	attached := instance.GetIamInstanceProfile()
	profile := launch.Profile(v, k.Account, &ec2v1.IamInstanceProfileSpecification{Arn: attached.Arn})
	role, _ := identity.Role(v, k.Account, profile.GetRole())
	arn := partition.Of(k.Region).Local(identity.RoleARN(k.Account, role.GetPath(), role.GetName()))
	switch {
	case instance.GetMetadataOptions().GetHttpEndpoint() == "disabled":
		return nil, fmt.Errorf("the metadata service of %s is disabled", k.ID)
	case profile.GetId() != attached.GetId():
		return nil, fmt.Errorf("the instance profile %s was deleted", attached.GetArn())
	case role == nil:
		return nil, fmt.Errorf("the instance profile %s has no role", attached.GetArn())
	case !identity.Trusts(v, k.Region, arn, "ec2"):
		return nil, fmt.Errorf("the role %s does not trust ec2.amazonaws.com", arn)
	}
	return role, nil
}
