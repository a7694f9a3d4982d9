package cloudformation

import (
	"context"
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/template"
	"github.com/posternhq/postern/internal/aws/placeholder"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
)

// checkedTypes holds the parameter types whose values must name an existing resource of the account.
var checkedTypes = map[string]bool{
	"AWS::EC2::AvailabilityZone::Name":   true,
	"AWS::EC2::SecurityGroup::GroupName": true,
	"AWS::EC2::SecurityGroup::Id":        true,
	"AWS::EC2::Subnet::Id":               true,
	"AWS::EC2::VPC::Id":                  true,
}

// danglingParameters returns CloudFormation's error message for each parameter that names a resource which does not
// exist. The messages omit the values, which can be secret.
func (s *Server) danglingParameters(ctx context.Context, t *template.Template, parameters []*cfnv1.Parameter) ([]string, error) {
	var messages []string
	for _, p := range parameters {
		kind := strings.TrimSuffix(strings.TrimPrefix(t.ParameterType(p.GetParameterKey()), "List<"), ">")
		if !checkedTypes[kind] || s.cfg.Continues && placeholder.OccursIn(p.GetParameterValue()) {
			continue
		}
		existing, err := s.resources.OfAccount(ctx, kind, "")
		if err != nil {
			return nil, err
		}
		for value := range strings.SplitSeq(p.GetParameterValue(), ",") {
			if _, ok := existing[strings.TrimSpace(value)]; !ok {
				messages = append(messages,
					fmt.Sprintf("Parameter validation failed: parameter value for parameter name %s does not exist.", p.GetParameterKey()))
				break
			}
		}
	}
	return messages, nil
}

// requireResources refuses, in strict mode, parameters that name resources which do not exist.
func (s *Server) requireResources(ctx context.Context, t *template.Template, parameters []*cfnv1.Parameter) error {
	if !s.cfg.Cluster.StaleView().Settings().GetStrict() {
		return nil
	}
	messages, err := s.danglingParameters(ctx, t, parameters)
	if len(messages) > 0 {
		return invalid("%s", strings.Join(messages, " "))
	}
	return err
}
