package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// kind is a kind of finding. Users accept findings by their kind's name, so the names must not change.
type kind struct {
	name     string
	severity adminv1.Severity
}

const (
	fault = adminv1.Severity_SEVERITY_FAULT
	doubt = adminv1.Severity_SEVERITY_DOUBT
	note  = adminv1.Severity_SEVERITY_NOTE
)

var (
	nobodyCanCall      = kind{"nobody-can-call", fault}
	policyAdmitsNobody = kind{"policy-admits-nobody", fault}
	unreachableBackend = kind{"unreachable-backend", fault}
	someConnections    = kind{"some-connections", fault}
	brokenDomainName   = kind{"broken-domain-name", fault}

	notJudged         = kind{"not-judged", doubt}
	unseenCallers     = kind{"unseen-callers", doubt}
	noDeployedCaller  = kind{"no-deployed-caller", doubt}
	dividedSubnet     = kind{"divided-subnet", doubt}
	tokenAndSignature = kind{"token-and-signature", doubt}
	innerCredentials  = kind{"inner-credentials", doubt}
	failingMock       = kind{"failing-mock", doubt}
	noAPIKey          = kind{"no-api-key", doubt}
	missingRecord     = kind{"missing-record", doubt}
	strayName         = kind{"stray-name", doubt}
	missingService    = kind{"missing-service", doubt}
	untriedRule       = kind{"untried-rule", doubt}
	divertedRequests  = kind{"diverted-requests", doubt}
	oneZoneOnly       = kind{"one-zone-only", doubt}
	partialDomainName = kind{"partial-domain-name", doubt}
	literalParameter  = kind{"literal-parameter", doubt}
	brokenStandby     = kind{"broken-standby", doubt}
	headerRequired    = kind{"header-required", doubt}
	noTarget          = kind{"no-target", doubt}

	undeployedChanges = kind{"undeployed-changes", note}
	openToAnyVPC      = kind{"open-to-any-vpc", note}
	closedMethod      = kind{"closed-method", note}
	requiredGroup     = kind{"required-group", note}
	singleZone        = kind{"single-zone", note}
	unresolvedName    = kind{"unresolved-name", note}
)

func (k kind) about(subject, cause, fix string) *adminv1.Finding {
	return &adminv1.Finding{Severity: k.severity, Kind: k.name, Subject: subject, Cause: cause, Fix: fix}
}

// serverFailure occurs in the detail of a name's hop if the lookup itself has failed.
const serverFailure = "(SERVFAIL)"

// fixes says, for each kind of hop, how to let a request pass.
var fixes = map[string]string{
	hopkind.Name: "Give the caller's VPC an endpoint for execute-api with private DNS, or a DNS record that leads to such an endpoint.",
	hopkind.Port: "Send the request to a port on which something listens.",
	hopkind.TLS:  "Use a certificate that covers the name. A private domain name also needs an access association with the endpoint.",
	hopkind.API: "Call the API by a name that leads to it: enable its default endpoint, or map a domain name to it. " +
		"A private API needs an endpoint in its own region.",
	hopkind.Stage:       "Use the name of a stage that exists, and a host name that is enabled for it.",
	hopkind.Method:      "Deploy the method, or correct the path.",
	hopkind.Policies:    "Allow the caller in the resource policy and in the endpoint's policy, and then deploy the API again.",
	hopkind.Authorizer:  "Deploy the authorizer's function, and let API Gateway invoke it.",
	hopkind.Throttle:    "Raise the limit above 0.",
	hopkind.Integration: "Correct the integration, or the function that it calls, and then deploy the API again.",
	hopkind.Permission:  "Allow the call in the policies of the integration's role.",
	hopkind.Response:    "Add the integration response and the method response for the backend's status.",
	hopkind.Outage:      "End the outage with `postern fault clear`.",
	hopkind.Fault:       "End the fault with `postern fault clear`.",
	hopkind.Edge:        "Start an edge that serves the address. `postern status` lists the edges.",

	reach.KindRoute:       "Add a route to the destination to the route table of the sender's subnet.",
	reach.KindBack:        "Add a route back to the sender to the route table of the destination's subnet.",
	reach.KindPeering:     "Accept the peering connection, and route both directions through it.",
	reach.KindGateway:     "Give the transit gateway a route to the destination's attachment, and attach both VPCs in the sender's zone.",
	reach.KindGatewayBack: "Give the transit gateway a route back to the sender's attachment.",
	reach.KindACL:         "Allow the port in the network ACLs of both subnets, and the ports 1024 to 65535 in the other direction.",
	reach.KindEgress:      "Allow the connection in the egress rules of the sender's security group.",
	reach.KindIngress:     "Allow the port from the sender in the ingress rules of that security group.",
	reach.KindLink:        "Let the VPC link lead to a load balancer that exists.",
	reach.KindListener:    "Add a listener on the port of the URL.",
	reach.KindRule:        "Add a listener rule that forwards the request.",
	reach.KindHealth:      "Register a target that is reachable in each zone of the load balancer, or turn on cross-zone load balancing.",
	reach.KindTarget:      "Register the current address and port of the target, and let its security group admit the load balancer.",
	reach.KindNAT:         "Route the subnet through a NAT gateway in a public subnet.",
}

// findingOf returns a finding that an attempt shows. summary is a sentence, which the attempt's hop follows.
func (s *survey) findingOf(k kind, a *attempt, summary string) *adminv1.Finding {
	cause := fmt.Sprintf("%s %s from %s stops at %s", summary, a.request.key(), s.describeClient(a.client), a.reason())
	if a.Path.Reason == nil {
		cause = summary + " " + a.Path.Problem
	}
	fix := cmp.Or(fixes[a.stoppedAt()], "Remove what stops the request.")
	if strings.HasPrefix(a.Path.Reason.GetDetail(), reach.NoObject) {
		fix = "Upload the object, or correct the key in the integration's URI."
	}
	if a.stoppedAt() == hopkind.Name && strings.Contains(a.Path.Reason.GetDetail(), serverFailure) {
		fix = "End the faults of the name servers, or correct the records and Resolver rules of the name. `postern dns explain` shows which."
	}
	f := k.about(a.stage.String(), strings.TrimSuffix(cause, ".")+".", fix)
	f.Command = s.command(a)
	return f
}

func (s *survey) describeClient(c *client) string {
	if c.caller.kind == kindInternet {
		return "the internet"
	}
	return c.caller.String()
}

// undeployed returns the finding about an API without a stage.
func (s *survey) undeployed(a *api) *adminv1.Finding {
	f := nobodyCanCall.about(a.label, "Nobody can call the API, because it has no stage.", "Deploy the API to a stage.")
	if len(s.SilentEdges) > 0 {
		f = s.silentEdges(a.label)
	}
	f.ApiId = a.id
	return f
}

func (s *survey) silentEdges(subject string, more ...string) *adminv1.Finding {
	edges := progress.Names(appendDistinct(slices.Clone(s.SilentEdges), more...), 3)
	f := notJudged.about(subject, "These edges may serve an older version: "+edges+".", "Start the edges, or remove them.")
	f.Command = "postern status"
	return f
}

// isWarning reports whether a text is the cause of one of the warnings, which are faults already.
func (s *survey) isWarning(text string) bool {
	return slices.ContainsFunc(s.warnings(), func(f *adminv1.Finding) bool { return f.GetCause() == text })
}

// readWarnings returns a fault for each warning of `postern warnings`.
func (s *survey) readWarnings() (findings []*adminv1.Finding) {
	for _, w := range leniency.Find(s.View, s.Account) {
		subject := state.TypeName(w.Subject.Type) + " " + w.Subject.ID
		f := kind{string(w.Kind), fault}.about(subject, w.Message, "")
		f.Warning = true
		f.Command = "postern warnings"
		switch api, stage, _ := strings.Cut(w.Subject.ID, "/"); w.Subject.Type {
		case statev1.Type_TYPE_REST_API, statev1.Type_TYPE_STAGE:
			f.ApiId = api
			f.Subject = strings.TrimSuffix(s.labels.of(api)+"/"+stage, "/")
		case statev1.Type_TYPE_FUNCTION:
			f.Subject = "function " + s.labels.of(s.View.Get(w.Subject).GetFunction().GetConfiguration().GetFunctionArn())
		default:
		}
		findings = append(findings, f)
	}
	return findings
}
