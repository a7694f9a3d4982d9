package outcome

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/aws/resourcetype"
	"github.com/posternhq/postern/internal/pattern"
	"github.com/posternhq/postern/internal/projectcheck"
	"github.com/posternhq/postern/internal/sandbox"
	"github.com/posternhq/postern/internal/sandbox/standin"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// ofStandIns returns one omission for each address that has stand-ins, or whose made-up arguments could decide a request.
func (d *Deployment) ofStandIns() (all []projectcheck.Omission) {
	instances := map[string][]sandbox.StandIn{}
	for _, s := range d.StandIns.Resources {
		instances[s.Address] = append(instances[s.Address], s)
	}
	for _, address := range slices.Sorted(maps.Keys(instances)) {
		all = append(all, describeStandIn(instances[address]))
	}
	for _, r := range d.StandIns.Dependents {
		if i := slices.IndexFunc(r.Inputs, func(in sandbox.Input) bool { return couldDecide(r, in) }); i >= 0 {
			all = append(all, describeDependent(r, r.Inputs[i]))
		}
	}
	return all
}

func describeStandIn(instances []sandbox.StandIn) projectcheck.Omission {
	s := instances[0]
	var arguments []string
	for _, instance := range instances {
		arguments = append(arguments, referencesOf(instance))
		if instance.IsUnsupported {
			s = instance
		}
	}
	effect := effectOfTerraformType(s.Type)
	traits := resourcetype.Of(s.Type)
	// A missing function or permission explains a defect, whereas a missing firewall cannot.
	if traits.Has(resourcetype.Party) {
		effect = projectcheck.Interrupts
	}
	return projectcheck.Omission{
		Subject:     s.Address,
		Cause:       fmt.Sprintf("%s has a stand-in: %s.", s.Address, asClause(strings.Join(s.Errors, " "))),
		Fix:         acceptIfUnrelated,
		Effect:      effect,
		IsBystander: !isNeeded(s.Type) || traits.Has(resourcetype.Group) || !s.IsUnsupported && traits.Has(resourcetype.Points),
		StandIn:     &adminv1.StandIn{Subject: s.Address, Type: s.Type, Arguments: "[" + strings.Join(arguments, ",") + "]"},
	}
}

// referencesOf returns, as JSON, the values that show whether a stand-in is on the way to an API.
func referencesOf(s sandbox.StandIn) string {
	var rule struct {
		Group string `json:"security_group_id"`
	}
	if resourcetype.Of(s.Type).Has(resourcetype.Group) && json.Unmarshal([]byte(s.Arguments), &rule) == nil {
		return strconv.Quote(cmp.Or(rule.Group, s.ID))
	}
	return s.Arguments
}

var (
	// identifier matches the attributes that only name a stand-in. A trace recognizes them where they matter.
	identifier = pattern.Lazy(`(^|_)(arn|id|name|url|uri|endpoint|domain|distribution)$`)
	// accessArguments lists the arguments of APIs, functions and roles that decide who can call, other than policies.
	accessArguments = strings.Fields(`count for_each authorization api_key_required disable_execute_api_endpoint role
		endpoint_configuration vpc_config subnet_id vpc_security_group_ids principal source_arn permissions_boundary`)
	// inertArgument matches the arguments of network resources that decide nothing.
	inertArgument = pattern.Lazy(`^(tags|description|comment|access_logs|connection_logs|private_key|certificate_.*)$`)
)

// couldDecide reports whether a made-up value could change who can call an API.
func couldDecide(r sandbox.Dependent, in sandbox.Input) bool {
	effect := effectOfTerraformType(r.Type)
	isOfAPI := strings.HasPrefix(r.Type, "aws_api_gateway_")
	switch {
	case effect == projectcheck.Unrelated, effect == projectcheck.MayMatter && resourcetype.Of(r.Type).Has(resourcetype.Passive):
		return false
	case isJudgedByTrace(r, in):
		return false
	case isOfAPI && in.Argument == "policy":
		return true
	case identifier().MatchString(in.Attribute) && !in.IsScrambled && !strings.HasSuffix(in.Attribute, "account_id"):
		return false
	case isOfAPI && in.Argument == "body":
		return strings.Contains(fmt.Sprint(r.Instances), "x-amazon-apigateway-policy")
	case isOfAPI || effect == projectcheck.MayMatter:
		return slices.Contains(accessArguments, in.Argument) || strings.Contains(in.Argument, "policy")
	}
	return !inertArgument().MatchString(in.Argument)
}

// isJudgedByTrace reports whether a secret is recognizable in the policy of an API, a domain name or an endpoint. A trace then
// treats only its statement as unknown.
func isJudgedByTrace(r sandbox.Dependent, in sandbox.Input) bool {
	isOnPath := strings.HasPrefix(r.Type, "aws_api_gateway_") || strings.HasPrefix(r.Type, "aws_vpc_endpoint")
	lacksMark := func(attributes map[string]any) bool {
		return !placeholder.OccursIn(fmt.Sprint(attributes[in.Argument]))
	}
	return isOnPath && in.Argument == "policy" && in.Attribute == standin.SecretAttribute && !in.IsScrambled &&
		len(r.Instances) > 0 && !slices.ContainsFunc(r.Instances, lacksMark)
}

// peerAttributes refer from a security group or its rule to resources that the rule does not govern.
var peerAttributes = []string{"vpc_id", "ingress", "egress", "source_security_group_id", "referenced_security_group_id"}

func describeDependent(r sandbox.Dependent, in sandbox.Input) projectcheck.Omission {
	var instances []map[string]any
	for _, attributes := range r.Instances {
		if resourcetype.Of(r.Type).Has(resourcetype.Group) {
			attributes = maps.Clone(attributes)
			maps.DeleteFunc(attributes, func(name string, _ any) bool { return slices.Contains(peerAttributes, name) })
		}
		instances = append(instances, attributes)
	}
	// The attributes were decoded from JSON.
	arguments, _ := json.Marshal(instances)
	return projectcheck.Omission{
		Subject:     r.Address,
		Cause:       fmt.Sprintf("%s.%s depends on %s.%s, which is made up.", r.Address, in.Argument, in.StandIn, in.Attribute),
		Fix:         "Pass the real value in a variable. " + acceptIfUnrelated,
		Effect:      projectcheck.Interrupts,
		IsBystander: len(instances) > 0 && resourcetype.Of(r.Type).Has(resourcetype.Locatable),
		StandIn:     &adminv1.StandIn{Subject: r.Address, Type: r.Type, Arguments: string(arguments)},
	}
}
