package cloudformation

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/resource"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/template"
	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/aws/partition"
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
	GetTags() *cfnv1.Tags
}

// templateOfRequest returns the text of the template that a request passes or names, or of the one before.
func (s *Server) templateOfRequest(ctx context.Context, in asked, previous *statev1.StackVersion) (string, error) {
	if again, ok := in.(interface{ GetUsePreviousTemplate() bool }); ok && again.GetUsePreviousTemplate() {
		return previous.GetTemplate(), nil
	}
	body := in.GetTemplateBody()
	if set, ok := in.(*cfnv1.CreateChangeSetRequest); ok {
		body = cmp.Or(body, set.GetTemplate())
	}
	return s.templateText(ctx, body, in.GetTemplateUrl())
}

// templateText returns the text of a template that a request passes or names.
func (s *Server) templateText(ctx context.Context, body, address string) (string, error) {
	if (body == "") == (address == "") {
		return "", invalid("Either Template URL or Template Body must be specified.")
	}
	text, err := s.sent(ctx, body, address, "TemplateURL must be a supported URL.")
	if len(text) > template.MaxSize || err != nil && apierr.FromGRPC(err).Kind == apierr.KindTooLarge {
		err = invalid("Template may not exceed 1000000 bytes in size.")
	} else if resource.IsNotFound(err) {
		err = invalid("S3 error: %s", apierr.FromGRPC(err).Message)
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
	_, version, _ := strings.Cut(address, "?versionId=")
	return s.resources.Object(envelope.ForCaller(ctx), bucket, key, version)
}

// included reads what a template includes, for the caller.
func (s *Server) included(ctx context.Context) func(bucket, key string) (string, error) {
	return func(bucket, key string) (string, error) {
		return s.resources.Object(envelope.ForCaller(ctx), bucket, key, "")
	}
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

// version prepares what a request makes of a stack. The caller reads the template, and the actor looks up
// the values that the template refers to.
func (s *Server) version(ctx context.Context, actor actor, stack *statev1.Stack, in asked) (*statev1.StackVersion, *template.Scope, error) {
	previous := cmp.Or(stack.GetNext(), stack.GetCurrent()) // as the stack is described, also after a failure without a rollback
	text, err := s.templateOfRequest(ctx, in, previous)
	if err != nil {
		return nil, nil, err
	}
	t, err := template.Parse(text)
	if err == nil && t.IsFinal() { // so that a mistake in a parameter's declaration is not taken for one in its value
		err = t.CheckDeclarations()
	}
	if err != nil {
		return nil, nil, err
	}
	version := &statev1.StackVersion{Template: text, Tags: in.GetTags().GetItems(), Capabilities: in.GetCapabilities(), NotificationArns: in.GetNotificationArns()}
	if in.GetTags() == nil {
		version.Tags = previous.GetTags()
	}
	if version.Parameters, err = s.parameters(actor.context(ctx), t, in.GetParameters(), previous); err != nil {
		return nil, nil, err
	}
	scope := scopeOf(service.CallerOf(ctx), stack.GetStack(), t, version)
	if version.Processed, err = scope.Transform(s.included(ctx)); err != nil {
		return version, scope, &transformError{err}
	}
	_, reviewed := in.(*cfnv1.CreateChangeSetRequest)
	needed, _ := capability(scope.Template)
	for _, step := range []func() error{
		scope.Template.Check,
		scope.ApplyConditions,
		func() error { return scope.Template.CheckReferences() }, // of which some may be to what the conditions have removed
		func() error { return s.supported(ctx, scope, version.GetTags()) },
		func() error {
			return acknowledged(in.GetCapabilities(), needed, version.GetProcessed() != "" && !reviewed)
		},
		func() error {
			return scope.CheckRules(func(kind, attribute string) (values, error) {
				return s.resources.OfAccount(envelope.ForCaller(actor.context(ctx)), kind, attribute)
			})
		},
	} {
		if err := step(); err != nil {
			return nil, nil, err
		}
	}
	return version, scope, nil
}

// transformError is a mistake that clients learn from the change set, not from the call.
type transformError struct{ error }

func (e *transformError) Unwrap() error { return e.error }

// capability returns the one that the resources of a template need, "" if none, and the types that need it.
func capability(t *template.Template) (needed string, kinds []string) {
	for _, d := range t.Resources {
		if one := resource.Capability(d.Type, d.Properties); one != "" {
			needed, kinds = max(needed, one), append(kinds, d.Type) // CAPABILITY_NAMED_IAM includes CAPABILITY_IAM
		}
	}
	slices.Sort(kinds)
	return needed, slices.Compact(kinds)
}

// acknowledged checks that the caller has named a capability, and that for transforms which no change set shows.
func acknowledged(named []string, needed string, expands bool) error {
	switch {
	case expands && !slices.Contains(named, "CAPABILITY_AUTO_EXPAND"):
		needed = "CAPABILITY_AUTO_EXPAND"
	case needed == "" || slices.Contains(named, needed) || slices.Contains(named, "CAPABILITY_NAMED_IAM"):
		return nil
	}
	return apierr.New(apierr.KindInvalid, "InsufficientCapabilitiesException", "Requires capabilities : [%s]", needed)
}

// scopeOf returns the scope of a template whose resources are not known.
func scopeOf(c service.Caller, stack *cfnv1.Stack, t *template.Template, version *statev1.StackVersion) *template.Scope {
	of := partition.Of(c.Region)
	values := map[string]any{
		"AWS::AccountId": c.Account, "AWS::Region": c.Region, "AWS::Partition": of.ID, "AWS::URLSuffix": of.DNSSuffix, "AWS::StackName": stack.GetStackName(), "AWS::StackId": stack.GetStackId(),
		"AWS::NotificationARNs": tree.Words(version.GetNotificationArns()),
	}
	for _, p := range version.GetParameters() {
		values[p.GetParameterKey()] = t.ParameterValue(p.GetParameterKey(), *cmp.Or(p.ResolvedValue, p.ParameterValue))
	}
	return template.NewScope(t, values)
}

// stored returns the scope of a version that a stack has.
func stored(c service.Caller, stack *cfnv1.Stack, version *statev1.StackVersion) (*template.Scope, error) {
	t, err := templateOf(version)
	if err != nil {
		return nil, err
	}
	scope := scopeOf(c, stack, t, version)
	return scope, scope.ApplyConditions()
}

// templateOf returns the template of a version, after its transforms.
func templateOf(version *statev1.StackVersion) (*template.Template, error) {
	if text := version.GetProcessed(); text != "" {
		return template.Read(tree.Decode(text)) // whose conditions may have left no resources
	}
	return template.Parse(version.GetTemplate())
}
