package finding

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// problem is what a rule has found. The rule's row in the table turns it into a finding.
type problem struct {
	subject, cause string
	// command shows the problem to the user.
	command string
	// fix replaces the fix of the row, unless it is empty.
	fix string
	// hopFix says how to pass the hop that has stopped the request.
	hopFix string
}

func (p problem) withFix(fix string) problem {
	p.fix = fix
	return p
}

func (k Kind) findingOf(p problem, apiID string) *adminv1.Finding {
	return &adminv1.Finding{
		Severity: k.Severity,
		Kind:     k.Name,
		ApiId:    apiID,
		Subject:  p.subject,
		Cause:    p.cause,
		Fix:      expandFix(cmp.Or(p.fix, k.Fix), p.hopFix),
		Command:  p.command,
	}
}

// passHop is a placeholder in a fix. It stands for the fix of the hop that has stopped the request.
const passHop = "{hop}"

func expandFix(fix, hopFix string) string {
	return strings.Replace(fix, passHop, cmp.Or(hopFix, "Remove what stops the request."), 1)
}

// shownBy returns a problem of the stage that an attempt shows. The attempt may be nil.
func (r *review) shownBy(a *access.Attempt, cause string) problem {
	return problem{subject: r.result.String(), cause: cause, command: r.CommandOf(a)}
}

// stopOf returns the problem that an attempt is stopped. summary is a sentence, which the attempt's hop follows.
func (c *check) stopOf(a *access.Attempt, summary string) problem {
	cause := fmt.Sprintf("%s %s from %s stops at %s", summary, a.Request.Key(), describeClient(a.Client), a.DescribeStop())
	if a.Path.Reason == nil {
		cause = summary + " " + a.Path.Problem
	}
	return problem{
		subject: a.Stage.String(),
		cause:   strings.TrimSuffix(cause, ".") + ".",
		command: c.CommandOf(a),
		hopFix:  fixOfStop(a),
	}
}

func describeClient(c *access.Client) string {
	if c.Caller.Kind == access.KindInternet {
		return "the internet"
	}
	return c.Caller.String()
}

// fixOfStop says how to let an attempt pass. A caller on the internet has no subnet and no VPC that the user could change.
func fixOfStop(a *access.Attempt) string {
	h := a.Path.Reason
	isBeforeAWS := h.GetKind() == reach.KindRoute && h.GetSubject() == "" || h.GetKind() == hopkind.Name && !isFailedLookup(h)
	switch {
	case a.Client.Caller.Kind != access.KindInternet || a.Arrives() || !isBeforeAWS:
		return fixOfHop(h)
	case a.Stage.API.IsPrivate:
		return "Call the API from a VPC with an endpoint for execute-api. The internet needs a name that leads to " +
			"an internet-facing load balancer in front of such an endpoint."
	}
	return "Let a public DNS record lead to the API's domain name."
}

// fixOfHop says how to let a request pass a hop, which may be nil. It returns "" if there is no advice.
func fixOfHop(h *adminv1.Hop) string {
	switch {
	case h.GetReason() == hopv1.Reason_REASON_NO_OBJECT:
		return "Upload the object, or correct the key in the integration's URI."
	case isFailedLookup(h):
		return "Clear the faults of the name servers, or correct the records and Resolver rules of the name."
	case h.GetKind() == hopkind.Edge && len(h.GetFaults()) > 0:
		return fixes[hopkind.Outage]
	}
	return fixes[h.GetKind()]
}

func isFailedLookup(h *adminv1.Hop) bool {
	return h.GetKind() == hopkind.Name && h.GetReason() == hopv1.Reason_REASON_LOOKUP_FAILS
}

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
	hopkind.Outage:      "Clear the outage with `postern fault clear`.",
	hopkind.Fault:       "Clear the fault with `postern fault clear`.",
	hopkind.Edge:        "Start an edge that serves the address.",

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
