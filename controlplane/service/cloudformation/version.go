package cloudformation

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/partition"
	"github.com/posternhq/postern/internal/selection"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// asked is what the requests that deploy a template have in common.
type asked interface {
	GetTemplateBody() string
	GetTemplateUrl() string
	GetParameters() []*cfnv1.Parameter
	GetCapabilities() []string
	GetNotificationArns() []string
	GetTags() []*cfnv1.Tag
}

// templateOfRequest returns the text of the template that a request passes or names, or of the one before.
func (s *Server) templateOfRequest(ctx context.Context, in asked, previous *statev1.StackVersion) (string, error) {
	if again, ok := in.(interface{ GetUsePreviousTemplate() bool }); ok && again.GetUsePreviousTemplate() {
		return previous.GetTemplate(), nil
	}
	return s.templateText(ctx, in.GetTemplateBody(), in.GetTemplateUrl())
}

// templateText returns the text of a template that a request passes or names.
func (s *Server) templateText(ctx context.Context, body, address string) (string, error) {
	if (body == "") == (address == "") {
		return "", invalid("Either Template URL or Template Body must be specified.")
	}
	text, err := s.sent(ctx, body, address, "TemplateURL must be a supported URL.")
	if err != nil && apierr.FromGRPC(err).Kind == apierr.KindTooLarge {
		err = invalid("Template may not exceed 1000000 bytes in size.")
	}
	return text, err
}

// sent returns a text that a request passes, or names by the URL of an object.
func (s *Server) sent(ctx context.Context, body, address, mistake string) (string, error) {
	if address == "" {
		return body, nil
	}
	bucket, key, ok := objectOf(address)
	if !ok || body != "" {
		return "", invalid("%s", mistake)
	}
	return s.object(envelope.ForCaller(ctx), bucket, key)
}

// objectOf returns the bucket and the key that a URL of S3 names: in its path or, but for the
// bucket, in its host. The URL itself is never asked.
func objectOf(address string) (bucket, key string, ok bool) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return "", "", false
	}
	path := strings.TrimPrefix(u.Path, "/")
	host := u.Hostname()
	if i := strings.Index(host, ".s3"); i > 0 {
		return host[:i], path, path != ""
	}
	if name, rest, more := strings.Cut(host, "."); more && (rest == "localhost" || strings.HasSuffix(rest, ".localhost")) {
		return name, path, path != ""
	}
	bucket, key, ok = strings.Cut(path, "/")
	return bucket, key, ok && key != ""
}

// version prepares what a request makes of a stack.
func (s *Server) version(ctx context.Context, stack *statev1.Stack, in asked) (*statev1.StackVersion, *scope, error) {
	text, err := s.templateOfRequest(ctx, in, stack.GetCurrent())
	if err != nil {
		return nil, nil, err
	}
	t, err := parse(text)
	if err != nil {
		return nil, nil, err
	}
	version := &statev1.StackVersion{Template: text, Tags: in.GetTags(), Capabilities: in.GetCapabilities(), NotificationArns: in.GetNotificationArns()}
	if version.Parameters, err = s.parameters(ctx, t, in.GetParameters(), stack.GetCurrent()); err != nil {
		return nil, nil, err
	}
	scope := s.scopeOf(service.CallerOf(ctx), stack.GetStack(), t, version)
	if version.Processed, err = s.transform(ctx, scope); err != nil {
		return version, scope, &transformError{err}
	}
	t = scope.t
	if err := t.check(); err != nil {
		return nil, nil, err
	}
	if err := scope.applyConditions(); err != nil {
		return nil, nil, err
	}
	if err := scope.lacking(in.GetTags(), s.cfg.Cluster.StaleView().Settings().GetSkipUnknown()); err != nil {
		return nil, nil, err
	}
	if err := t.acknowledged(in.GetCapabilities()); err != nil {
		return nil, nil, err
	}
	return version, scope, s.rules(scope)
}

// skipUnknown is the tag of a stack that does without the resources that Postern lacks.
const skipUnknown = "postern:skip-unknown"

// lacking names all resources that a stack can't have, before anything is made.
func (s *scope) lacking(tags []*cfnv1.Tag, skips bool) error {
	var unknown, foreign, strange []string
	for _, id := range slices.Sorted(maps.Keys(s.t.resources)) {
		kind := s.t.resources[id].kind
		for _, name := range slices.Sorted(maps.Keys(s.t.resources[id].properties)) {
			if all := schemaOf(kind).Properties; len(all) > 0 && all[name].Type.Name == "" {
				strange = append(strange, id+"."+name)
			}
		}
		_, known := rows[kind]
		switch {
		case known, isCustom(kind):
		case strings.HasPrefix(kind, "AWS::") && strings.Count(kind, "::") == 2:
			foreign = append(foreign, id+" ("+kind+")")
		default:
			unknown = append(unknown, kind)
		}
	}
	if len(unknown) > 0 {
		return badFormat("Unrecognized resource types: [%s]", strings.Join(slices.Compact(unknown), ", "))
	}
	if len(strange) > 0 {
		return invalid("Property validation failure: [Encountered unsupported properties: [%s]]", strings.Join(strange, ", "))
	}
	skips = skips || slices.ContainsFunc(tags, func(t *cfnv1.Tag) bool { return t.GetKey() == skipUnknown && t.GetValue() == "true" })
	if len(foreign) > 0 && !skips {
		return invalid("Postern has no resources of these types, so nothing was made: %s. With the tag %s=true, or with --skip-unknown when Postern starts, the stack does without them", strings.Join(foreign, ", "), skipUnknown)
	}
	return nil
}

// transformError is a mistake that clients learn from the change set, not from the call.
type transformError struct{ error }

func (e *transformError) Unwrap() error { return e.error }

// acknowledged checks that the caller has named the capabilities that a template needs.
func (t *template) acknowledged(capabilities []string) error {
	needed := ""
	for _, d := range t.resources {
		if row := rows[d.kind]; row.iam {
			if _, named := d.properties[row.name]; named && row.name != "" {
				needed = "CAPABILITY_NAMED_IAM"
			} else if needed == "" {
				needed = "CAPABILITY_IAM"
			}
		}
	}
	if needed == "" || slices.Contains(capabilities, needed) || needed == "CAPABILITY_IAM" && slices.Contains(capabilities, "CAPABILITY_NAMED_IAM") {
		return nil
	}
	return apierr.New(apierr.KindInvalid, "InsufficientCapabilitiesException", "Requires capabilities : [%s]", needed)
}

// parameters returns the value of each parameter, in the order of their names.
func (s *Server) parameters(ctx context.Context, t *template, given []*cfnv1.Parameter, previous *statev1.StackVersion) ([]*cfnv1.Parameter, error) {
	values, before := map[string]*cfnv1.Parameter{}, map[string]*cfnv1.Parameter{}
	for _, p := range previous.GetParameters() {
		before[p.GetParameterKey()] = p
	}
	var strange, missing []string
	for _, p := range given {
		if t.parameters[p.GetParameterKey()] == nil {
			strange = append(strange, p.GetParameterKey())
		}
		if p.GetUsePreviousValue() {
			p = before[p.GetParameterKey()]
		}
		if p != nil {
			values[p.GetParameterKey()] = p
		}
	}
	if len(strange) > 0 {
		return nil, invalid("Parameters: [%s] do not exist in the template", strings.Join(strange, ", "))
	}
	var out []*cfnv1.Parameter
	for _, name := range slices.Sorted(maps.Keys(t.parameters)) {
		declared := t.parameters[name]
		value := values[name].GetParameterValue()
		if values[name] == nil || values[name].ParameterValue == nil {
			usual, ok := text(declared["Default"])
			if !ok {
				missing = append(missing, name)
				continue
			}
			value = usual
		}
		kind, _ := text(declared["Type"])
		each := []any{value}
		if kind == "CommaDelimitedList" {
			each = entries(value)
		}
		for _, one := range each {
			if err := checkParameter(name, declared, one.(string)); err != nil {
				return nil, err
			}
		}
		p := &cfnv1.Parameter{ParameterKey: new(name), ParameterValue: new(value)}
		if strings.HasPrefix(kind, "AWS::SSM::Parameter::Value<") {
			resolved, err := s.parameter(ctx, value)
			if err != nil {
				return nil, err
			}
			p.ResolvedValue = new(resolved)
		}
		out = append(out, p)
	}
	if len(missing) > 0 {
		return nil, invalid("Parameters: [%s] must have values", strings.Join(missing, ", "))
	}
	return out, nil
}

// entries returns those of a parameter that is a list.
func entries(value string) (list []any) {
	for part := range strings.SplitSeq(value, ",") {
		list = append(list, strings.TrimSpace(part))
	}
	return list
}

// parameter returns the value of a parameter that SSM keeps.
func (s *Server) parameter(ctx context.Context, name string) (string, error) {
	step := &step{server: s, ctx: envelope.ForCaller(ctx), operation: s.cfg.UUID()}
	found, err := step.call("ssm.GetParameter", values{"Name": name})
	if err != nil && gone(err) {
		return "", invalid("Unable to fetch parameters [%s] from parameter store for this account.", name)
	}
	return found.get("parameter.value"), err
}

// checkParameter checks a value by the constraints of its declaration.
func checkParameter(name string, declared map[string]any, value string) error {
	failed := func(usual string, args ...any) error {
		if why, ok := text(declared["ConstraintDescription"]); ok {
			return invalid("Parameter %s failed to satisfy constraint: %s", name, why)
		}
		return invalid("Parameter '"+name+"' "+usual, args...)
	}
	if allowed := listOf(declared["AllowedValues"]); len(allowed) > 0 && !slices.ContainsFunc(allowed, func(v any) bool { word, _ := text(v); return word == value }) {
		return failed("must be one of AllowedValues")
	}
	if pattern, ok := text(declared["AllowedPattern"]); ok {
		if java, err := selection.Compile(pattern); err == nil && !java.MatchString(value) {
			return failed("must match pattern %s", pattern)
		}
	}
	number, err := strconv.ParseFloat(value, 64)
	if declared["Type"] == "Number" && err != nil {
		return invalid("Parameter '%s' must be a number.", name)
	}
	length := float64(utf8.RuneCountInString(value))
	for _, c := range []struct {
		key     string
		is      float64
		atLeast bool
		usual   string
	}{
		{"MinLength", length, true, "must contain at least %v characters"},
		{"MaxLength", length, false, "must contain at most %v characters"},
		{"MinValue", number, true, "must be a number not less than %v"},
		{"MaxValue", number, false, "must be a number not greater than %v"},
	} {
		word, _ := text(declared[c.key])
		bound, err := strconv.ParseFloat(word, 64)
		if err == nil && (c.atLeast && c.is < bound || !c.atLeast && c.is > bound) {
			return failed(c.usual, bound)
		}
	}
	return nil
}

// scopeOf returns the scope of a template whose resources are not known.
func (s *Server) scopeOf(c service.Caller, stack *cfnv1.Stack, t *template, version *statev1.StackVersion) *scope {
	of := partition.Of(c.Region)
	values := map[string]any{
		"AWS::AccountId": c.Account, "AWS::Region": c.Region, "AWS::Partition": of.ID, "AWS::URLSuffix": of.DNSSuffix, "AWS::StackName": stack.GetStackName(), "AWS::StackId": stack.GetStackId(),
		"AWS::NotificationARNs": wordList(version.GetNotificationArns()),
	}
	for _, p := range version.GetParameters() {
		value := p.GetParameterValue()
		if p.ResolvedValue != nil {
			value = p.GetResolvedValue()
		}
		kind, _ := text(t.parameters[p.GetParameterKey()]["Type"])
		if kind == "CommaDelimitedList" || strings.Contains(kind, "List<") {
			values[p.GetParameterKey()] = entries(value)
		} else {
			values[p.GetParameterKey()] = value
		}
	}
	return &scope{t: t, values: values, conditions: map[string]string{}, resource: func(id, attribute string) (any, error) { return unknown{}, nil }}
}

// stored returns the scope of a version that a stack has.
func (s *Server) stored(c service.Caller, stack *cfnv1.Stack, version *statev1.StackVersion) (*scope, error) {
	t, err := templateOf(version)
	if err != nil {
		return nil, err
	}
	scope := s.scopeOf(c, stack, t, version)
	return scope, scope.applyConditions()
}

// rules checks the assertions of a template about its parameters.
func (s *Server) rules(scope *scope) error {
	all, _ := scope.t.body["Rules"].(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		rule, _ := all[name].(map[string]any)
		if condition := rule["RuleCondition"]; condition != nil {
			if applies, err := scope.evaluate(condition); err != nil || applies != true {
				continue
			}
		}
		for _, one := range listOf(rule["Assertions"]) {
			assertion, _ := one.(map[string]any)
			holds, err := scope.evaluate(assertion["Assert"])
			if err != nil {
				return err
			}
			if holds == false {
				why, _ := text(assertion["AssertDescription"])
				return invalid("Template validation error: %s", why)
			}
		}
	}
	return nil
}
