package standin

import (
	"cmp"
	"context"
	"path"
	"strings"

	"github.com/zclconf/go-cty/cty"

	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/aws/placeholder"
)

// SecretAttribute is the attribute that contains the value of a secret.
const SecretAttribute = "secret_string"

// complete replaces the unknown values of a state, and saves the stand-in's record.
func (p *proxy) complete(ctx context.Context, r *Record, state object, seed string) error {
	s, err := p.schemaOf(r.Type)
	if err != nil {
		return err
	}
	resource := placeholder.Resource{Type: strings.TrimPrefix(r.Type, DataPrefix), Seed: seed}
	// A data source such as aws_cognito_user_pools lists the resources of another type.
	resource.Type = strings.TrimSuffix(resource.Type, "s")
	resource.Service, _, _ = strings.Cut(strings.TrimPrefix(resource.Type, "aws_"), "_")
	if resource.Account, err = p.lookUp(ctx, "aws_caller_identity", "account_id"); err != nil {
		return err
	}
	if resource.Region, err = p.lookUp(ctx, "aws_region", "name"); err != nil {
		return err
	}
	resource.Region = cmp.Or(stringOf(state["region"]), resource.Region)
	name := cmp.Or(stringOf(state["name"]), stringOf(state["alarm_name"]), stringOf(state["function_name"]))
	resource.Name = cmp.Or(name, placeholder.Name(seed))
	id, arn := resource.Identifiers()
	// An identifier follows from the project's name only if its format is known.
	isReal := func(value string) bool {
		return value == resource.Region || name != "" && strings.HasSuffix(value, name) && !placeholder.OccursIn(value)
	}
	known := map[string]string{"id": id, "name": resource.Name, "region": resource.Region}
	if !resource.HasFormat() {
		known["id"] = placeholder.Name(seed)
		resource.Name = path.Join(name, known["id"])
		_, arn = resource.Identifiers()
	} else if strings.HasPrefix(id, "https://") {
		known["url"] = id
	}
	known["arn"] = arn
	known["invoke_arn"] = partition.ARN("apigateway", resource.Region, "lambda", "path/2015-03-31/functions/"+arn+"/invocations")
	known["qualified_invoke_arn"] = known["invoke_arn"]
	if parentArguments[r.Type] != "" && isUnknown(state["id"]) {
		r.Names = []string{cmp.Or(name, stringOf(state["bucket"]), id), known["id"], arn}
	}
	if isUnknown(state["arn"]) && !isReal(arn) {
		r.ARN = arn
	}
	for attribute, t := range s.types {
		v := inventor{seed: seed, arn: arn, secretKeys: p.SecretKeys}
		if value := known[attribute]; value != "" && t == cty.String && isUnknown(state[attribute]) {
			state[attribute] = value
			v.hasInvented = !isReal(value)
		}
		state[attribute] = v.fill(attribute, t, state[attribute])
		if v.hasInvented {
			r.MadeUp = append(r.MadeUp, attribute)
		}
	}
	r.ID = stringOf(state["id"])
	return p.Records.save(r, state)
}

// inventor makes up the values of one attribute.
type inventor struct {
	seed, arn   string
	secretKeys  []string
	hasInvented bool
}

// fill replaces the unknown parts of a value.
func (v *inventor) fill(name string, t cty.Type, value any) any {
	if isUnknown(value) {
		v.hasInvented = true
		value = v.invent(name, t)
	}
	switch value := value.(type) {
	case object:
		for key, element := range value {
			if t.IsMapType() {
				value[key] = v.fill(key, t.ElementType(), element)
			} else if t.IsObjectType() && t.HasAttribute(key) {
				value[key] = v.fill(key, t.AttributeType(key), element)
			}
		}
	case []any:
		for i := 0; i < len(value) && t.IsCollectionType(); i++ {
			value[i] = v.fill(name, t.ElementType(), value[i])
		}
	}
	return value
}

// invent makes up a value from an attribute's type and name. It leaves the value's elements unknown.
func (v *inventor) invent(name string, t cty.Type) any {
	switch {
	case t.IsObjectType():
		o := object{}
		for key := range t.AttributeTypes() {
			o[key] = unknown
		}
		return o
	case t.IsListType(), t.IsSetType():
		return []any{unknown}
	case t.IsMapType():
		return object{}
	case t == cty.Bool:
		return false
	case t == cty.Number && strings.HasSuffix(name, "port"):
		return placeholder.Port
	case t == cty.Number:
		return 1
	case t != cty.String:
		return nil
	case name == SecretAttribute:
		return v.secret()
	case strings.HasSuffix(name, "policy"), strings.HasSuffix(name, "json"):
		return `{"Version":"2012-10-17","Id":"` + placeholder.Mark + `","Statement":[]}`
	}
	return placeholder.Attribute(name, v.seed, v.arn)
}

// secret returns a JSON object if the configuration decodes secrets, and else a plain string.
func (v *inventor) secret() string {
	if len(v.secretKeys) == 0 {
		return placeholder.Secret
	}
	members := object{}
	for _, key := range v.secretKeys {
		members[key] = placeholder.Attribute(key, v.seed, "")
	}
	return asJSON(members)
}
