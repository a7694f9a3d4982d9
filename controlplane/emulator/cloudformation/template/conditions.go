package template

import (
	"maps"
	"slices"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
)

// ApplyConditions evaluates the template's conditions and removes everything that they exclude, so that
// later steps can ignore conditions.
func (s *Scope) ApplyConditions() error {
	s.err = nil
	s.produced = 0
	for _, name := range tree.Keys(s.Template.conditions) {
		if s.holds(name); s.err != nil {
			return s.err
		}
	}
	out := s.pruned(s.Template.Body, false).(map[string]any)
	resources := tree.Map(out["Resources"])
	for _, all := range []map[string]any{resources, tree.Map(out["Outputs"])} {
		maps.DeleteFunc(all, func(_ string, v any) bool {
			one, _ := v.(map[string]any)
			condition, ok := one["Condition"].(string)
			delete(one, "Condition")
			return ok && !s.holds(condition)
		})
	}
	dropDependencies(resources, s.Template.isResource)
	if s.err != nil {
		return s.err
	}
	t, err := Read(out)
	if err == nil {
		s.Template = t
	}
	return err
}

// pruned returns v with each Fn::If replaced by its chosen branch and with AWS::NoValue entries removed. It
// keeps AWS::NoValue in the arguments of other intrinsic functions, because each function handles that
// value differently.
func (s *Scope) pruned(v any, isArgument bool) any {
	name, argument := function(v)
	if name == "Fn::If" {
		return s.pruned(s.branch(argument), isArgument)
	} else if name == "Ref" && argument == "AWS::NoValue" && !isArgument {
		return noValue{}
	}
	switch v := v.(type) {
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = s.pruned(v[i], isArgument)
		}
		return slices.DeleteFunc(list, func(v any) bool { return v == noValue{} })
	case map[string]any:
		m := values{}
		for _, key := range tree.Keys(v) {
			if value := s.pruned(v[key], isArgument || name != ""); value != (noValue{}) {
				m[key] = value
			}
		}
		return m
	}
	return v
}

// dropDependencies removes the DependsOn entries that name resources which a condition has excluded.
func dropDependencies(resources values, conditional func(id string) bool) {
	for _, r := range resources {
		if one := tree.Map(r); one["DependsOn"] != nil {
			one["DependsOn"] = slices.DeleteFunc(tree.List(one["DependsOn"]), func(on any) bool {
				return resources[tree.String(on)] == nil && conditional(tree.String(on))
			})
		}
	}
}
