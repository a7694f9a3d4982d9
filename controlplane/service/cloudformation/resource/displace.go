package resource

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service/cloudformation/tree"
)

// Some things can be set by resources of several types, none of which asks whether another one has set them: an inline
// policy by a role and by an AWS::IAM::Policy, for example. To undo one of them takes the thing from the other, too.

// Whole stands for all properties of a resource: it is to be made again.
const Whole = "*"

// Definition are the properties that give an API its definition.
var Definition = []string{"Body", "BodyS3Location"}

// claims returns the things that a resource sets, each with the properties that do it.
func claims(kind string, state *State) map[string][]string {
	all, noun, physical := map[string][]string{}, nounOf(kind), state.GetPhysicalId()
	claim := func(properties string, thing ...any) { all[fmt.Sprintln(thing...)] = strings.Fields(properties) }
	if !IsSupported(kind) || IsCustom(kind) {
		return nil
	}
	of := tree.Decode(state.GetDeclared())
	if rows[kind].put {
		claim(Whole, kind, physical)
	}
	switch noun {
	case "Account":
		claim(Whole, kind)
	case "SubnetNetworkAclAssociation":
		claim(Whole, kind, of["SubnetId"])
	case "Policy", "ManagedPolicy":
		for _, holder := range []string{"Group", "Role", "User"} {
			for _, name := range tree.List(of[holder+"s"]) {
				claim(holder+"s", holder, name, tree.Or(of["PolicyName"], physical))
			}
		}
	case "Group", "Role", "User":
		for _, policy := range tree.List(of["Policies"]) {
			claim("Policies", noun, physical, tree.Map(policy)["PolicyName"])
		}
		for _, arn := range tree.List(of["ManagedPolicyArns"]) {
			claim("ManagedPolicyArns", noun, physical, arn)
		}
	case "Stage":
		settings := slices.Sorted(maps.Keys(of))
		claim(strings.Join(slices.DeleteFunc(settings, func(name string) bool { return SchemaOf(kind).Properties[name].Replaces == "yes" }), " "), "stage", of["RestApiId"], physical)
	case "Deployment":
		if of["StageName"] != nil {
			claim("StageName StageDescription", "stage", of["RestApiId"], of["StageName"])
		}
	case "RestApi":
		if len(tree.Only(of, Definition...)) > 0 {
			claim(strings.Join(Definition, " "), "definition", physical)
		}
	case "Authorizer", "DocumentationPart", "GatewayResponse", "Method", "Model", "RequestValidator", "Resource":
		claim(Whole, "parts", of["RestApiId"])
	}
	return all
}

// Undoing is the end of a state of a resource.
type Undoing struct {
	kind      string
	things    []string
	handsBack bool // it is a deployment that gives its stage to the former one itself
}

// UndoingOf returns what the end of a state takes with it.
func UndoingOf(kind string, state *State) Undoing {
	former, _ := tree.Text(tree.Decode(state.GetAttributes())[formerDeployment])
	u := Undoing{kind: kind, handsBack: former != ""}
	for thing := range claims(kind, state) {
		switch what, api, _ := strings.Cut(thing, " "); {
		case what == "definition": // which replaces all parts
			u.things = append(u.things, "parts "+api)
		case what != "parts":
			u.things = append(u.things, thing)
		case rows[kind].put: // other parts can be made only where the definition has none
			u.things = append(u.things, "definition "+api)
		}
	}
	return u
}

// IsHarmless reports whether no other resource can lose anything.
func (u Undoing) IsHarmless() bool { return len(u.things) == 0 }

// Displaces returns the properties that another resource loses.
func (u Undoing) Displaces(kind string, state *State) (lost []string) {
	if u.handsBack && kind == u.kind {
		return nil
	}
	held := claims(kind, state)
	for _, thing := range u.things {
		lost = append(lost, held[thing]...)
	}
	return lost
}

// MayBeInTheWay reports whether an error can be that of a resource whose place another one has taken.
func MayBeInTheWay(kind string, err error) bool {
	return !IsCustom(kind) && kind != NestedStack && !IsNotFound(err) && !IsUnavailable(err) && apierr.FromGRPC(err).Kind != apierr.KindAccessDenied
}

// Renew sets the properties that a resource has lost again, with some that have other values now, or makes it again
// if it is gone. It replaces nothing. did is false if there was nothing to do.
func (s *Step) Renew(state *State, lost []string, changed values) (did bool, err error) {
	was := tree.Decode(state.GetProperties())
	now := tree.Merged(was, changed)
	gone, _ := s.IsGone(state)
	s.err = s.operation.Err // whatever else is wrong shows in the next call
	switch {
	case len(lost) == 0:
	case s.kind == NestedStack:
		s.renewNested()
	case gone, s.row.read == "" && slices.Contains(lost, Whole):
		s.physical, s.attributes = "", nil
		if err = s.Create(now); err != nil && apierr.FromGRPC(err).Kind == apierr.KindConflict {
			return false, nil // it is still there
		}
		return true, err
	}
	if change := Compare(s.kind, state, now); change.Replaces && !change.Sole {
		now = tree.Merged(nil, was)
	}
	maps.DeleteFunc(was, func(name string, _ any) bool { return slices.Contains(lost, name) })
	if len(differing(was, now)) == 0 {
		return s.kind == NestedStack, s.err
	}
	s.old, s.values = was, now
	return true, s.update()
}
