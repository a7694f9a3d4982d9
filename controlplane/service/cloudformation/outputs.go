package cloudformation

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// outputs evaluates the outputs of the next version.
func (o *operationRun) outputs() error {
	var all []*cfnv1.Output
	for _, name := range slices.Sorted(maps.Keys(o.scope.t.outputs)) {
		declared := o.scope.t.outputs[name]
		v, err := o.scope.evaluate(declared["Value"])
		if err != nil {
			if e, ok := errors.AsType[*apierr.Error](err); ok && strings.HasPrefix(e.Message, "Resource type") {
				return invalid("/Outputs/%s/Value/Fn::GetAtt: %s", name, e.Message)
			}
			return err
		}
		word, ok := text(v)
		if !ok {
			return badFormat("The Value field of every Outputs member must evaluate to a String.")
		}
		output := &cfnv1.Output{OutputKey: new(name), OutputValue: new(word)}
		if description, ok := declared["Description"].(string); ok {
			output.Description = new(description)
		}
		if export, ok := declared["Export"].(map[string]any); ok {
			v, err := o.scope.evaluate(export["Name"])
			if err != nil {
				return err
			}
			word, _ := text(v)
			output.ExportName = new(word)
			if other, _ := exporting(o.server.cfg.Cluster.StaleView(), service.CallerOf(o.ctx), word); other != nil && other.GetStackId() != o.stack.GetStack().GetStackId() {
				return invalid("Export with name %s is already exported by stack %s", word, other.GetStackName())
			}
		}
		all = append(all, output)
	}
	if why := o.server.inUse(o.server.cfg.Cluster.StaleView(), service.CallerOf(o.ctx), o.stack.GetStack().GetOutputs(), all); why != "" {
		return invalid("%s", why)
	}
	o.stack.Stack.Outputs = all
	return nil
}

// exporting returns the stack that exports a name, nil if none does, and the value.
func exporting(v *state.View, of service.Caller, name string) (*cfnv1.Stack, string) {
	for r := range v.List(statev1.Type_TYPE_STACK, of.Account, of.Region, "") {
		stack := shownStack(r)
		i := slices.IndexFunc(stack.GetOutputs(), func(o *cfnv1.Output) bool { return o.GetExportName() == name })
		if stack.GetStackStatus() != deleteComplete && i >= 0 {
			return stack, stack.GetOutputs()[i].GetOutputValue()
		}
	}
	return nil, ""
}

// inUse returns why the outputs of a stack can't become others, "" if they can.
func (s *Server) inUse(v *state.View, c service.Caller, before, now []*cfnv1.Output) string {
	for _, o := range before {
		at := slices.IndexFunc(now, func(n *cfnv1.Output) bool { return n.GetExportName() == o.GetExportName() })
		if o.ExportName == nil || at >= 0 && now[at].GetOutputValue() == o.GetOutputValue() {
			continue
		}
		if users := s.importing(v, c, o.GetExportName()); len(users) > 0 {
			verb := map[bool]string{true: "deleted", false: "updated"}[at < 0]
			return "Export " + o.GetExportName() + " cannot be " + verb + " as it is in use by " + strings.Join(users, " and ")
		}
	}
	return ""
}

// importing returns the names of the stacks that import a name.
func (s *Server) importing(v *state.View, c service.Caller, export string) (names []string) {
	for r := range v.List(statev1.Type_TYPE_STACK, c.Account, c.Region, "") {
		stack, current := shownStack(r), r.GetStack().GetCurrent()
		if stack.GetStackStatus() == deleteComplete || !strings.Contains(cmp.Or(current.GetProcessed(), current.GetTemplate()), "ImportValue") {
			continue
		}
		scope, err := s.stored(c, stack, current)
		if err != nil {
			continue
		}
		scope.outside = func(function string, argument any) (any, error) {
			if function == "Fn::ImportValue" && argument == export {
				names = append(names, stack.GetStackName())
			}
			return unknown{}, nil
		}
		_, _ = scope.evaluate(only(scope.t.body, "Resources", "Outputs")) // as its deployment has done
	}
	return slices.Compact(names)
}

// discreet leaves references to secrets as they are written, for what is shown to others.
func discreet(outside lookUp) lookUp {
	return func(function string, argument any) (any, error) {
		if function == "ssm-secure" || function == "secretsmanager" {
			return "{{resolve:" + function + ":" + asText(argument) + "}}", nil
		}
		return outside(function, argument)
	}
}

// lookUp answers a function that looks beyond a stack, with the permissions of a caller.
func (s *Server) lookUp(ctx context.Context, function string, argument any) (any, error) {
	step, c := &step{server: s, ctx: ctx, operation: s.cfg.UUID()}, service.CallerOf(ctx)
	v := s.cfg.Cluster.StaleView()
	switch function {
	case "Fn::ImportValue":
		name, _ := text(argument)
		if stack, value := exporting(v, c, name); stack != nil {
			return value, nil
		}
		return nil, invalid("No export named %s found. Rollback requested by user.", name)
	case "Fn::GetStackOutput":
		m := mapOf(argument)
		name, _ := text(m["StackName"])
		region, _ := text(m["Region"])
		of := find(v, service.Caller{Account: c.Account, Region: cmp.Or(region, c.Region)}, name)
		for _, output := range shownStack(of).GetOutputs() {
			if output.GetOutputKey() == m["OutputName"] {
				return output.GetOutputValue(), nil
			}
		}
		return nil, invalid("The stack %s has no output %v", name, m["OutputName"])
	case "Fn::GetAZs":
		found, err := step.call("ec2.DescribeAvailabilityZones", values{})
		if err != nil {
			return nil, err
		}
		zones := []any{}
		for _, zone := range found.list("availability_zones") {
			zones = append(zones, zone.get("zone_name"))
		}
		slices.SortFunc(zones, func(a, b any) int { return cmp.Compare(a.(string), b.(string)) })
		return zones, nil
	case "ssm", "ssm-secure":
		found, err := step.call("ssm.GetParameter", values{"Name": argument, "WithDecryption": true})
		return found.get("parameter.value"), err
	}
	return nil, templateError("%s is not a function that stacks can use", function)
}
