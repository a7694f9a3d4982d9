package cloudformation

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// laterKnown stands in change sets for what is known only after a resource is made.
const laterKnown = "{{changeSet:KNOWN_AFTER_APPLY}}"

// plan returns what a template would change, sorted by logical ids. before is the scope of the
// template that the resources are made of, nil if there are none.
func plan(s, before *scope, existing map[string]*statev1.StackResource, tags []*cfnv1.Tag) ([]*cfnv1.Change, error) {
	t := s.t
	order, err := t.order()
	if err != nil {
		return nil, err
	}
	var retyped []string
	for id, r := range existing {
		if d := t.resources[id]; d != nil && d.kind != r.GetType() {
			retyped = append(retyped, id)
		}
	}
	if slices.Sort(retyped); retyped != nil {
		return nil, invalid("Update of resource type is not permitted. The new template modifies resource type of the following resources: [%s]", strings.Join(retyped, ", "))
	}
	changes := map[string]*cfnv1.ResourceChange{}
	s.resource = func(id, attribute string) (any, error) {
		r, c := existing[id], changes[id]
		changed := slices.ContainsFunc(c.GetDetails(), func(d *cfnv1.ResourceChangeDetail) bool {
			return attribute != "" && d.GetTarget().GetName() == attribute
		})
		if r == nil || c.GetReplacement() == "True" || changed || attribute == "Ipv6CidrBlocks" && len(ipv6Blocks(existing, r.GetState().GetPhysicalId())) == 0 {
			return unknown{}, nil
		}
		return t.valueOf(existing, id, attribute)
	}
	for _, id := range order {
		d := t.resources[id]
		properties, err := s.evaluate(d.properties)
		if err != nil {
			return nil, err
		}
		now, _, _ := schemaOf(d.kind).typed(mapOf(properties)) // the deployment tells of mistakes
		r := existing[id]
		if r == nil {
			changes[id] = &cfnv1.ResourceChange{Action: new("Add"), AfterContext: contextOf(now)}
			continue
		}
		if c := modification(t, d, r, now, s.tagged(d.kind, id, now, tags)); c != nil {
			changes[id] = c
		}
	}
	for id, r := range existing {
		if t.resources[id] == nil {
			action := "Delete"
			if r.GetDeletionPolicy() != "Delete" {
				action = r.GetDeletionPolicy()
			}
			changes[id] = &cfnv1.ResourceChange{Action: new("Remove"), PolicyAction: new(action), PhysicalResourceId: new(r.GetState().GetPhysicalId()), BeforeContext: contextOf(decoded(r.GetState().GetProperties()))}
		}
	}
	var out []*cfnv1.Change
	going := false // whether the resource that refers to another one goes
	if before != nil {
		before.resource = func(id, attribute string) (any, error) {
			if c := changes[id]; going || existing[id] == nil || c.GetAction() == "Remove" || c.GetReplacement() == "True" {
				return unknown{}, nil
			}
			return before.t.valueOf(existing, id, attribute)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(changes)) {
		c := changes[id]
		going = c.GetAction() == "Remove"
		if c.GetAction() != "Add" && before != nil && before.t.resources[id] != nil {
			if properties, err := before.evaluate(before.t.resources[id].properties); err == nil {
				c.BeforeContext = contextOf(properties)
			}
		}
		c.LogicalResourceId = new(id)
		if d := t.resources[id]; d != nil {
			c.ResourceType = new(d.kind)
		} else {
			c.ResourceType = new(existing[id].GetType())
		}
		out = append(out, &cfnv1.Change{Type: new("Resource"), ResourceChange: c})
	}
	return out, nil
}

func contextOf(properties any) *string {
	text, _ := json.Marshal(map[string]any{"Properties": shown(properties)})
	return new(string(text))
}

// shown replaces what is not known yet, and writes scalars as texts.
func shown(v any) any {
	switch v := v.(type) {
	case unknown:
		return laterKnown
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = shown(v[i])
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for key := range v {
			out[key] = shown(v[key])
		}
		return out
	}
	if word, ok := text(v); ok {
		return word
	}
	return v
}

// decoded returns properties or attributes that were stored.
func decoded(stored string) values {
	out := values{}
	d := json.NewDecoder(strings.NewReader(stored))
	d.UseNumber()
	_ = d.Decode(&out) // which json.Marshal has written
	return out
}

// valueOf returns what Ref and Fn::GetAtt give for a resource that exists.
func (t *template) valueOf(all map[string]*statev1.StackResource, id, attribute string) (any, error) {
	r, d := all[id], t.resources[id]
	state := r.GetState()
	if d.kind == "AWS::EC2::VPC" && attribute == "Ipv6CidrBlocks" {
		return ipv6Blocks(all, state.GetPhysicalId()), nil
	}
	if attribute == "" {
		if d.kind == "AWS::EC2::SecurityGroup" && d.properties["VpcId"] == nil {
			return decoded(state.GetProperties())["GroupName"], nil
		}
		return state.GetPhysicalId(), nil
	}
	if _, ok := schemaOf(d.kind).Attributes[attribute]; ok {
		if v := decoded(state.GetProperties())[attribute]; v != nil {
			return v, nil
		}
	}
	if v, ok := decoded(state.GetAttributes())[attribute]; ok {
		return v, nil
	}
	if d.kind == nestedStack {
		return nil, invalid("Output '%s' not found in stack '%s'", strings.TrimPrefix(attribute, "Outputs."), state.GetPhysicalId())
	}
	if isCustom(d.kind) {
		return nil, invalid("CustomResource attribute error: Vendor response doesn't contain %s attribute in object %s", attribute, r.GetLogicalId())
	}
	if _, known := rows[d.kind]; !known { // it was left out
		return "arn:aws:postern:::" + state.GetPhysicalId() + "/" + attribute, nil
	}
	return nil, invalid("Resource type %s does not support attribute {%s}.", d.kind, attribute)
}

// unnamed reports whether a resource is replaced if its template has no name for it, because it had one.
func unnamed(r *statev1.StackResource, property string) bool {
	return decoded(r.GetState().GetDeclared())[property] != nil && schemaOf(r.GetType()).Properties[property].Replaces == "yes"
}

// modification returns how a resource would change, nil if it wouldn't.
func modification(t *template, d *declaration, r *statev1.StackResource, declared, now map[string]any) *cfnv1.ResourceChange {
	before := decoded(r.GetState().GetProperties())
	step := step{old: before, values: now}
	if row := rows[d.kind]; row.name != "" && now[row.name] == nil && !unnamed(r, row.name) {
		delete(before, row.name) // it got its name from the stack
	}
	s := schemaOf(d.kind)
	c := &cfnv1.ResourceChange{
		Action: new("Modify"), Replacement: new("False"), PhysicalResourceId: new(r.GetState().GetPhysicalId()),
		BeforeContext: contextOf(before), AfterContext: contextOf(declared),
	}
	for _, name := range step.changed() {
		p := s.Properties[name]
		open := anyUnknown(now[name])
		recreation := "Never"
		switch {
		case p.Replaces == "yes" && !open:
			recreation, c.Replacement = "Always", new("True")
		case p.Replaces == "yes":
			recreation, c.Replacement = "Always", new(moreOf(c.GetReplacement(), "Conditional"))
		case p.Replaces != "":
			recreation, c.Replacement = "Conditionally", new(moreOf(c.GetReplacement(), "Conditional"))
		}
		was, is := before[name], now[name]
		if name == s.Tags.Property { // without those that the stack adds
			was, is = decoded(r.GetState().GetDeclared())[name], declared[name]
		}
		target := &cfnv1.ResourceTargetDefinition{
			Attribute: new("Properties"), Name: new(name), RequiresRecreation: new(recreation), Path: new("/Properties/" + name), AttributeChangeType: new("Modify"),
			BeforeValue: valueText(was), AfterValue: valueText(is),
		}
		scope := "Properties"
		switch {
		case name == s.Tags.Property && same(was, is):
			scope, target = "Tags", &cfnv1.ResourceTargetDefinition{Attribute: new("Tags"), RequiresRecreation: new(recreation)}
		case was == nil:
			target.AttributeChangeType = new("Add")
		case is == nil:
			target.AttributeChangeType = new("Remove")
		}
		if !slices.Contains(c.GetScope(), scope) {
			c.Scope = append(c.Scope, scope)
		}
		c.Details = append(c.Details, sources(t, d.properties[name], target)...)
	}
	if len(c.GetDetails()) == 0 {
		return nil
	}
	if c.GetReplacement() == "True" {
		c.PolicyAction = new("ReplaceAndDelete")
	}
	return c
}

func valueText(v any) *string {
	if v == nil {
		return nil
	}
	return new(asText(shown(v)))
}

func moreOf(a, b string) string {
	if a == "True" {
		return a
	}
	return b
}

// sources says why a property changes: by itself, or by what it refers to.
func sources(t *template, v any, target *cfnv1.ResourceTargetDefinition) []*cfnv1.ResourceChangeDetail {
	var out []*cfnv1.ResourceChangeDetail
	_ = t.mentions(v, func(r reference) {
		detail := &cfnv1.ResourceChangeDetail{Target: target, Evaluation: new("Static"), CausingEntity: new(r.id)}
		switch {
		case t.parameters[r.id] != nil:
			if kind, _ := text(t.parameters[r.id]["Type"]); strings.HasPrefix(kind, "AWS::SSM::") {
				return // its value changes without the template
			}
			detail.ChangeSource = new("ParameterReference")
		case t.resources[r.id] != nil && r.attribute == "":
			detail.ChangeSource, detail.Evaluation = new("ResourceReference"), new("Dynamic")
		case t.resources[r.id] != nil:
			detail.ChangeSource, detail.Evaluation, detail.CausingEntity = new("ResourceAttribute"), new("Dynamic"), new(r.id+"."+r.attribute)
		default:
			return
		}
		out = append(out, detail)
	})
	evaluation := "Static"
	if len(out) > 0 {
		evaluation = "Dynamic"
	}
	return append(out, &cfnv1.ResourceChangeDetail{Target: target, Evaluation: new(evaluation), ChangeSource: new("DirectModification")})
}
