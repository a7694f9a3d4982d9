package finding

import (
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// closure is the reason why no caller gets through to a stage. Each reason belongs to one rule.
type closure int

const (
	// notClosed means that a caller gets through, or that a result is unknown.
	notClosed closure = iota
	closedWithoutMethod
	closedByPolicy
	// openOnlyToOutside means that the policy admits only networks that the cluster lacks, and that the dry runs of their
	// clients have failed, for example because the policy also tests the address.
	openOnlyToOutside
	closedToSeenCallers
	closedWithoutListenerRule
	closedToAll
)

func (r *review) findClosure() closure {
	switch {
	case len(r.result.Requests) == 0:
		return closedWithoutMethod
	case r.anyVerdict(func(v access.Verdict) bool { return v.GetsThrough() || !v.IsJudged() }):
		return notClosed
	case r.result.AdmitsNobody():
		return closedByPolicy
	case len(r.result.OutsideClients()) > 0 && r.anyVerdict(func(v access.Verdict) bool { return v == access.Possible }):
		return openOnlyToOutside
	case r.describeUnseenCallers() != "":
		return closedToSeenCallers
	case r.StopsBesideForwardingRule(furthest(r.mainAttempts())):
		return closedWithoutListenerRule
	}
	return closedToAll
}

// stopOfStage is like stopOf, but the example is nil if the project has no client at all.
func (r *review) stopOfStage(example *access.Attempt, summary string) problem {
	if example == nil {
		cause := summary + " There is no VPC with a subnet."
		return problem{subject: r.result.String(), cause: cause, hopFix: fixes[hopkind.Name]}
	}
	return r.stopOf(example, summary)
}

func missingStage(c *check, a *access.API) []problem {
	if len(c.SilentEdges) > 0 {
		return nil
	}
	const cause = "Nobody can call the API, because it has no stage."
	return []problem{{subject: a.Label, cause: cause, fix: "Deploy the API to a stage."}}
}

func emptyStage(r *review) []problem {
	if r.closure() != closedWithoutMethod {
		return nil
	}
	const cause = "Nobody can call the stage, because it has no method."
	return []problem{{subject: r.result.String(), cause: cause, fix: "Add a method, and deploy the API again."}}
}

func closedStage(r *review) []problem {
	if r.closure() != closedToAll {
		return nil
	}
	example := furthest(r.mainAttempts())
	p := r.stopOfStage(example, "Nobody can call the stage.")
	if example != nil && example.Path.Verdict == access.NeedsCredentials {
		p.cause = "Nobody can call the stage, because the policies refuse every caller that reaches it, even with credentials."
		p.hopFix = fixes[hopkind.Policies]
	}
	if gateway, _ := r.result.UnloadedCallers(); gateway != "" && example != nil && !example.Enters() {
		p.cause += " Callers behind " + gateway + " reach the endpoint, but the policies refuse them."
		p.fix = fixes[hopkind.Policies] + " Or: " + passHop
	} else if other := r.otherObstacle(example); other != nil {
		second := r.stopOf(other, "Besides,")
		p.cause += " " + second.cause
		p.fix = passHop + " Or: " + expandFix(passHop, second.hopFix)
	}
	return []problem{p}
}

// otherObstacle returns an attempt from another VPC that stops elsewhere than an example does, or nil. The check cannot know
// which of the two VPCs is meant to call.
func (r *review) otherObstacle(example *access.Attempt) *access.Attempt {
	return furthest(slices.DeleteFunc(r.mainAttempts(), func(a *access.Attempt) bool {
		vpc := a.Client.Caller.VPC
		isUnrelated := vpc == nil || vpc.GetVpc().GetVpc().GetIsDefault() || a.StoppedAt() == hopkind.Name
		return isUnrelated || example == nil ||
			a.Client.Caller.NetworkID() == example.Client.Caller.NetworkID() || a.StoppedAt() == example.StoppedAt()
	}))
}

func closedPolicy(r *review) []problem {
	if r.closure() != closedByPolicy {
		return nil
	}
	const summary = "The resource policy refuses every request, from any VPC and with any credentials."
	example := furthest(r.mainAttempts())
	p := r.stopOfStage(example, summary)
	if example != nil && example.StoppedAt() == hopkind.Authorizer {
		p.cause = summary + " For that policy, the holder of a token is anonymous."
	}
	return []problem{p}
}

// onlyOutsideCallers finds a stage whose callers belong to somebody else, so that their network is unknown.
func onlyOutsideCallers(r *review) []problem {
	clients := r.result.OutsideClients()
	if len(clients) == 0 || r.closure() != notClosed && r.closure() != openOnlyToOutside {
		return nil
	}
	var ids []string
	var attempts []*access.Attempt
	for _, c := range clients {
		ids = append(ids, c.Name)
		attempts = append(attempts, c.Attempts...)
	}
	cause := "The policy admits only " + progress.Names(ids, 3) + ", outside of this cluster."
	if ids[0] == access.AnyEndpoint {
		cause = "The project has no endpoint for execute-api, so only the endpoints of others can call the stage."
	}
	cause += " The methods and backends were examined for such callers, but their network was not."
	example := r.workingAttempt()
	if example == nil {
		example = furthest(attempts)
	}
	const fix = "Describe that network with --existing, or accept this doubt. " +
		"If the callers are a part of this project, give them an endpoint that the policy admits."
	return []problem{r.shownBy(example, cause).withFix(fix)}
}

func onlyUnseenCallers(r *review) []problem {
	if r.closure() != closedToSeenCallers {
		return nil
	}
	summary := "No VPC, function or instance can call the stage, but " + r.describeUnseenCallers() + " may."
	return []problem{r.stopOfStage(furthest(r.mainAttempts()), summary)}
}

// describeUnseenCallers describes the callers that the check cannot try, and that the policies may admit. It returns ""
// if there are none.
func (r *review) describeUnseenCallers() string {
	switch {
	case r.result.AdmitsOtherClients():
		return "clients with other addresses or headers"
	case !r.result.API.IsPrivate:
		return ""
	case r.result.AdmitsOtherAccounts():
		return "callers in other accounts"
	}
	for _, e := range r.Endpoints() {
		if r.hasVPNGateway(e) && r.result.AdmitsEndpoint(e) {
			return "callers behind the VPN gateway of " + r.Label(e.GetVpcId())
		}
	}
	if gateway, areAdmitted := r.result.UnloadedCallers(); areAdmitted {
		return "callers behind " + gateway
	}
	for _, s := range r.result.StandInsOnTheWay() {
		if s.MayBringCallers && slices.ContainsFunc(r.Endpoints(), r.result.AdmitsEndpoint) {
			return "callers behind " + s.Name
		}
	}
	return ""
}

func (r *review) hasVPNGateway(e *access.Endpoint) bool {
	for gateway := range r.View.List(statev1.Type_TYPE_VPN_GATEWAY, e.Key.GetAccount(), e.Key.GetRegion(), "") {
		if slices.ContainsFunc(gateway.GetVpnGateway().GetVpcAttachments(), func(a *ec2v1.VpcAttachment) bool {
			return a.GetVpcId() == e.GetVpcId() && a.GetState() == "attached"
		}) {
			return true
		}
	}
	return false
}
