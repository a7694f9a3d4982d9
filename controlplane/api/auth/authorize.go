package auth

import (
	"cmp"
	"context"
	"log/slog"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Caller is the authenticated caller of a request, with the policies that applied
// at that time. It is immutable.
type Caller struct {
	*identity.Holder
	held identity.Held
	// view is the View in which the caller was authenticated.
	view *state.View
	// stale is true if view may lag behind the leader's state, because the call accepts stale reads.
	stale bool
}

const assumeRole = "sts:AssumeRole"

// free lists the operations that need no permission. It includes AssumeRole, which the STS service
// authorizes itself because the role's trust policy is involved.
var free = map[string]bool{
	"sts:GetCallerIdentity":     true,
	"sts:GetSessionToken":       true,
	assumeRole:                  true,
	"postern:CreateConsoleLink": true,
	"postern:UseConsoleLink":    true,
}

// ownAccount lists the Postern-specific operations that users of any account may be granted. They change
// only the caller's own resources and reveal nothing about other accounts. The remaining Postern-specific
// operations are reserved for the account that operates the cluster.
var ownAccount = map[string]bool{
	"postern:Wait":                  true,
	"postern:EnsureClient":          true,
	"postern:CreateInstanceSession": true,
	"postern:KeepServer":            true,
	"postern:RemoveServer":          true,
	"postern:ListServers":           true,
	"postern:GetSettings":           true,
	"postern:ReadLogs":              true,
	"postern:ExplainConnection":     true,
	"postern:ExplainDecision":       true,
	"postern:ListDecisions":         true,
	"postern:ListWarnings":          true,
	"postern:TryPolicy":             true,
	"postern:GetCanaryCounts":       true,
	"postern:GetTraffic":            true,
}

// isReserved reports whether a request is reserved for the account that operates the cluster. A request with the field
// visible_only is not, because the service then removes what concerns other accounts from the response.
func isReserved(action string, req proto.Message) bool {
	if limited, ok := req.(interface{ GetVisibleOnly() bool }); ok && limited.GetVisibleOnly() {
		return false
	}
	return strings.HasPrefix(action, "postern:") && !ownAccount[action]
}

// judge authorizes a call, and returns the error if the call is denied. It also records the denial.
func (g *Guard) judge(ctx context.Context, c *Caller, method protoreflect.MethodDescriptor, req proto.Message) *apierr.Error {
	refused := g.allow(ctx, c, method, req)
	if refused != nil {
		g.refused(
			ctx,
			denied,
			slog.String("principal", c.ARN()),
			slog.String("source", envelope.Get(ctx, envelope.Source)),
			slog.String("why", refused.Message),
		)
	}
	return refused
}

// allow evaluates the caller's policies for all actions of a request. It returns nil if they are allowed,
// and otherwise the access-denied error with AWS's message.
func (g *Guard) allow(ctx context.Context, c *Caller, method protoreflect.MethodDescriptor, req proto.Message) *apierr.Error {
	where := lookup{
		Account: c.Account,
		Region:  envelope.Get(ctx, envelope.Region),
		View:    c.view,
		Caller:  c.Holder.In(envelope.Get(ctx, envelope.Region)),
	}
	where.imports = where.definition(req)
	where.functionURL = envelope.IsFunctionURL(ctx)
	where.s3 = serviceaccess.S3RequestOf(ctx)
	for _, action := range actionsOf(method, req, where) {
		if action.Name == assumeRole && envelope.Origin(ctx) != nil {
			// STS evaluates the caller's own policies, which leaves the policy of the VPC endpoint.
			unrestricted := &Caller{Holder: c.Holder, held: identity.Held{Root: true}, view: c.view}
			return g.permit(ctx, unrestricted, g.request(ctx, where, assumeRole, text(req.ProtoReflect(), "role_arn")), method)
		}
		if free[action.Name] {
			continue
		}
		if !g.cfg.Open && c.unproven() && (strings.HasPrefix(action.Name, "iam:") || action.Name == "postern:CreateAccount") {
			return apierr.New(apierr.KindUnauthenticated, flawCodes[protocolOf(method)][unknownKey],
				"The security token included in the request is invalid.")
		}
		if isReserved(action.Name, req) && c.Account != identity.Operator(c.view) {
			return apierr.New(apierr.KindAccessDenied, "",
				"%s affects all accounts: only identities of the account that runs the cluster can have this permission",
				action.Name)
		}
		for _, resource := range action.Resources {
			r := g.request(ctx, where, action.Name, resource)
			where.describe(r, req)
			acceptOlderAction(ctx, c, r, req)
			if refused := g.permit(ctx, c, r, method); refused != nil {
				return refused
			}
		}
	}
	roles, service := where.passedRoles(req)
	for _, given := range roles {
		arn, role := where.storedRole(given)
		if owner := accountIn(arn); envelope.IsAccount(owner) && owner != c.Account && !g.cfg.Open {
			return apierr.New(apierr.KindAccessDenied, "", "Cross-account pass role is not allowed.")
		}
		r := g.request(ctx, where, passRole, arn)
		describePassing(r, role, service)
		if refused := g.permit(ctx, c, r, method); refused != nil {
			return refused
		}
	}
	return nil
}

// request returns the policy request for an action on a resource, with the condition keys that are common
// to all services.
func (g *Guard) request(ctx context.Context, where lookup, action, resource string) *policy.Request {
	r := &policy.Request{Action: action, Resource: []byte(partition.Of(where.Region).Local(resource)), Time: g.cfg.Now()}
	envelope.Describe(ctx, r)
	where.Caller.Describe(r)
	owner := where.owner(resource)
	r.Set(policy.KeyResourceAccount, owner)
	identity.DescribeOrganizations(where.View, r, owner)
	return r
}

// owner returns the account that owns a resource. That is the caller's account, unless the ARN names
// another account, or an S3 bucket that belongs to another account.
func (w lookup) owner(resource string) string {
	if path, ok := strings.CutPrefix(resource, bucketPrefix); ok {
		name, _, _ := strings.Cut(path, "/")
		bucket := w.View.Get(state.Key{Type: statev1.Type_TYPE_BUCKET, ID: name}).GetBucket()
		return cmp.Or(bucket.GetAccount(), w.Account)
	}
	return cmp.Or(accountIn(resource), w.Account)
}

// accountIn returns the account of an ARN, or "" if the ARN has none.
func accountIn(arn string) string {
	if parts := strings.SplitN(arn, ":", 6); len(parts) == 6 {
		return parts[4]
	}
	return ""
}

// permit decides one action on one resource, and returns the refusal if there is one. In a lenient cluster, some
// requests that AWS would deny only cause a warning.
func (g *Guard) permit(ctx context.Context, c *Caller, r *policy.Request, method protoreflect.MethodDescriptor) *apierr.Error {
	call := serviceaccess.Call{View: c.view, Caller: c.Holder, Held: c.held, Origin: envelope.Origin(ctx)}
	refused := refusalOf(call, r, method)
	if refused == nil {
		return nil
	}
	switch {
	case c.view.Settings().GetStrict():
	case g.cfg.Open:
		refused = nil
	default:
		call.Lenient = true
		refused = refusalOf(call, r, method)
	}
	// A function may swallow the error, so its denied calls are recorded too.
	if g.cfg.RecordCall != nil && (refused == nil || c.Function() != "") {
		g.cfg.RecordCall(call.Observe(r, envelope.Get(ctx, envelope.Region)))
	}
	return refused
}

func refusalOf(call serviceaccess.Call, r *policy.Request, method protoreflect.MethodDescriptor) *apierr.Error {
	if o := call.Decide(r); !o.Allowed() {
		return denial(protocolOf(method), r.Principal.ARN, r.Action, string(r.Resource), o)
	}
	if arn, o := deniedSynonym(call, r); arn != "" {
		return denial(protocolOf(method), r.Principal.ARN, r.Action, arn, o)
	}
	return nil
}

// unproven reports whether the credentials are temporary credentials that a user or the root user obtained
// without MFA. Like AWS, the Guard refuses them for all IAM operations, and therefore for creating
// accounts. Otherwise, brief possession of an access key could be turned into permanent access.
// GetSessionToken refuses them, too.
func (c *Caller) unproven() bool {
	return c.Session != nil && c.Role == nil && c.Session.GetMfaAt() == 0
}

func protocolOf(method protoreflect.MethodDescriptor) awsv1.Protocol_Kind {
	service := method.Parent().(protoreflect.ServiceDescriptor)
	protocol, _ := proto.GetExtension(service.Options(), awsv1.E_Protocol).(*awsv1.Protocol)
	if protocol == nil {
		// Postern's own services use the error codes of REST-JSON.
		return awsv1.Protocol_KIND_REST_JSON
	}
	return protocol.GetKind()
}

func denial(kind awsv1.Protocol_Kind, arn, action, resource string, o policy.Outcome) *apierr.Error {
	text := serviceaccess.Denial(arn, action, resource, o)
	if kind == awsv1.Protocol_KIND_EC2_QUERY {
		text = "You are not authorized to perform this operation. " + text
	}
	return apierr.New(apierr.KindAccessDenied, "", "%s", text)
}
