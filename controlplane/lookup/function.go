package lookup

import (
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/internal/aws/lambda"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Function returns the record of the Lambda function, or of its published version, that a client's
// name refers to. The name is NAME, NAME:QUALIFIER, an ARN or a label. A plain name may belong to any account and
// region that the caller may use, and the caller's own take precedence. The record is nil if nothing matches.
func (s Scope) Function(client string) (*statev1.Record, error) {
	name, qualifier := lambda.Split(client)
	var found []*statev1.Record
	for r := range s.View.All(statev1.Type_TYPE_FUNCTION) {
		if r.GetKey().GetId() != name || !s.MayUse(r) {
			continue
		}
		if strings.HasPrefix(client, "arn:") {
			if arn := r.GetFunction().GetConfiguration().GetFunctionArn(); client == arn || client == arn+":"+qualifier {
				return execution.Version(s.View, r, qualifier), nil
			}
			continue
		}
		if r.GetKey().GetAccount() == s.Caller.Account && r.GetKey().GetRegion() == s.Caller.Region {
			return execution.Version(s.View, r, qualifier), nil
		}
		found = append(found, r)
	}
	switch len(found) {
	case 0:
		labelled, err := s.Labels(label.Function).Find(name)
		if labelled == nil || strings.HasPrefix(client, "arn:") {
			return nil, err
		}
		return execution.Version(s.View, labelled.Record, qualifier), nil
	case 1:
		return execution.Version(s.View, found[0], qualifier), nil
	}
	return nil, apierr.New(apierr.KindInvalid, "InvalidParameterValue", "Several functions are named %s: use an ARN, such as %s",
		name, found[0].GetFunction().GetConfiguration().GetFunctionArn())
}

// FunctionClient is like Client, but returns the interface of the Lambda functions in a VPC that
// have the given subnet and security groups.
func (s Scope) FunctionClient(vpcID, subnet string, groups []string) (Client, error) {
	vpc, err := s.VPC(vpcID)
	if err != nil {
		return Client{}, err
	}
	owner := s.Caller
	owner.Account = vpc.GetKey().GetAccount()
	owner.Region = vpc.GetKey().GetRegion()
	eni, txn, err := ec2.FunctionInterface(s.Config, s.View, owner, vpc.GetKey().GetId(), subnet, groups)
	return Client{VPC: vpc, Interface: eni, Txn: txn}, err
}
