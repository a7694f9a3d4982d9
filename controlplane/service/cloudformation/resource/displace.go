package resource

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service/cloudformation/tree"
)

const restAPI = "AWS::ApiGateway::RestApi"

// isAPIPart reports whether the definition of an API replaces the resources of a type.
func isAPIPart(kind string) bool {
	noun, ok := strings.CutPrefix(kind, "AWS::ApiGateway::")
	return ok && tree.HasWord("Authorizer DocumentationPart GatewayResponse Method Model RequestValidator Resource", noun)
}

// claims returns the things that a resource sets without asking whether another one has set them, and the properties
// that do it. Without properties it is the resource as a whole.
func claims(kind string, state *State) (things, properties []string) {
	of := func() values { return tree.Decode(state.GetDeclared()) }
	switch kind {
	case "AWS::ApiGateway::Account":
		return []string{kind}, nil
	case "AWS::EC2::SubnetNetworkAclAssociation":
		return []string{fmt.Sprint("ACL ", of()["SubnetId"])}, nil
	case "AWS::IAM::Policy":
		policy := of()
		for _, holder := range []string{"Group", "Role", "User"} {
			for _, name := range tree.List(policy[holder+"s"]) {
				things = append(things, fmt.Sprintln(holder, name, policy["PolicyName"]))
			}
		}
		return things, nil
	case "AWS::IAM::Group", "AWS::IAM::Role", "AWS::IAM::User":
		for _, policy := range tree.List(of()["Policies"]) {
			things = append(things, fmt.Sprintln(nounOf(kind), state.GetPhysicalId(), tree.Map(policy)["PolicyName"]))
		}
		return things, []string{"Policies"}
	case "AWS::ApiGateway::Stage":
		return []string{fmt.Sprintln("stage", of()["RestApiId"], state.GetPhysicalId())}, nil
	case "AWS::ApiGateway::Deployment":
		if deployment := of(); deployment["StageName"] != nil {
			return []string{fmt.Sprintln("stage", deployment["RestApiId"], deployment["StageName"])}, []string{"StageName", "StageDescription"}
		}
	case restAPI:
		if properties = []string{"Body", "BodyS3Location"}; len(tree.Only(of(), properties...)) > 0 {
			return []string{"API " + state.GetPhysicalId()}, properties
		}
	default:
		if isAPIPart(kind) {
			return []string{fmt.Sprint("API ", of()["RestApiId"])}, nil
		}
	}
	return nil, nil
}

// Claim is what a state of a resource has set. Other resources that set the same lose it when that state is undone.
type Claim struct {
	kind      string
	things    []string
	handsBack bool // a deployment gives its stage to the former one itself
}

// ClaimOf returns the claim of a resource in a state.
func ClaimOf(kind string, state *State) Claim {
	things, _ := claims(kind, state)
	former, _ := tree.Text(tree.Decode(state.GetAttributes())[formerDeployment])
	return Claim{kind, things, former != ""}
}

// Displaces reports whether another resource loses something: some properties or, if none are returned, its existence.
// changed means that the other one is being rolled back itself.
func (c Claim) Displaces(kind string, state *State, changed bool) (properties []string, ok bool) {
	switch {
	case len(c.things) == 0, c.handsBack && c.kind == kind, isAPIPart(c.kind) && kind != restAPI:
		return nil, false
	case isAPIPart(c.kind) && !changed && !rowOf(c.kind).put: // it could only be made because the definition lacks it
		return nil, false
	}
	things, properties := claims(kind, state)
	return properties, slices.ContainsFunc(things, func(thing string) bool { return slices.Contains(c.things, thing) })
}

// MayBeInTheWay reports whether an error can be that of a resource whose place another one has taken.
func MayBeInTheWay(kind string, err error) bool {
	return !IsCustom(kind) && kind != NestedStack && !IsNotFound(err) && !IsUnavailable(err) && apierr.FromGRPC(err).Kind != apierr.KindAccessDenied
}

// IsThere reports whether the service says that a resource exists.
func (s *Step) IsThere(state *State) bool {
	gone, _ := s.IsGone(state) // one that can't be asked for can't be made either
	return s.row.read != "" && !gone
}
