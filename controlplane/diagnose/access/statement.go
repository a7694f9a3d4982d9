package access

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/placeholder"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// decidingRules returns what decides about access without showing in the callers' verdicts, so that its change changes the report.
func (s *Survey) decidingRules(result *StageResult, stage *adminv1.CheckedStage) []string {
	rules := slices.Concat(s.requiredCredentials(result.Stage), s.roleStatements(result), s.rulesWithinSubnets(result),
		s.decidingStatements(result, stage), s.unloadedRanges(result, stage))
	slices.Sort(rules)
	return slices.Compact(rules)
}

// requiredCredentials returns one line for each method that requires credentials, and for each kind of them.
func (s *Survey) requiredCredentials(one *Stage) (lines []string) {
	for _, d := range one.Deployments {
		for _, m := range d.Methods {
			if m.GetApiKeyRequired() {
				lines = append(lines, m.Method.String()+" requires an API key")
			}
			if m.requiresSignature() {
				lines = append(lines, m.Method.String()+" requires a signature")
			}
			if a := d.AuthorizerOf(m); a != nil {
				line := m.Method.String() + " requires " + s.describeAuthorizer(a)
				if scopes := slices.Sorted(slices.Values(m.GetAuthorizationScopes().GetValues())); len(scopes) > 0 {
					line += " and the scope " + strings.Join(scopes, " or ")
				}
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// describeAuthorizer says who decides in an authorizer's name.
func (s *Survey) describeAuthorizer(a *apigatewayv1.Authorizer) string {
	if _, rest, isLambda := strings.Cut(a.GetAuthorizerUri(), "/functions/"); isLambda {
		return "the consent of the function " + s.labels.replaceIDs(s.labels.of(strings.TrimSuffix(rest, "/invocations")))
	}
	var issuers []string
	for _, arn := range a.GetProviderArns() {
		pool := path.Base(arn)
		issuers = append(issuers, cmp.Or(s.labels.logicalIDs()[pool], pool))
	}
	for _, issuer := range a.GetJwtConfiguration().GetIssuers() {
		// Both steps succeed for a message without Any fields, and the second one makes the text stable.
		text, _ := protojson.Marshal(issuer)
		var elements any
		_ = json.Unmarshal(text, &elements)
		issuers = append(issuers, s.formatElement(elements))
	}
	slices.Sort(issuers)
	return "a token of " + strings.Join(issuers, " or ")
}

// rulesWithinSubnets returns the network's rules that treat the addresses of one subnet differently.
func (s *Survey) rulesWithinSubnets(result *StageResult) (lines []string) {
	for _, c := range result.Clients {
		if !result.API.IsPrivate || len(c.Groups) > 0 {
			continue
		}
		for _, rule := range s.DividingRules(c.Client) {
			lines = append(lines, rule.Description)
		}
	}
	return lines
}

// unloadedRanges returns the ranges behind gateways that can connect to a stage which no other caller can call.
func (s *Survey) unloadedRanges(result *StageResult, stage *adminv1.CheckedStage) (lines []string) {
	getsThrough := func(c *adminv1.CallerAccess) bool { return hasVerdict(c, Verdict.GetsThrough) }
	if !result.API.IsPrivate || slices.ContainsFunc(stage.GetCallers(), getsThrough) {
		return nil
	}
	for _, e := range s.network.endpoints {
		_, ranges := reach.UnloadedWayIn(s.View, e.Key, e.VpcEndpoint)
		if len(ranges) > 0 && result.AdmitsEndpoint(e) {
			slices.Sort(ranges)
			lines = append(lines, "endpoint "+s.labels.of(e.GetVpcEndpointId())+" accepts "+strings.Join(slices.Compact(ranges), ", "))
		}
	}
	return lines
}

// roleStatements returns the statements of the callers' roles, if they can tell the paths of one method apart.
func (s *Survey) roleStatements(result *StageResult) (lines []string) {
	if len(result.methodsOpenToRoles()) == 0 {
		return nil
	}
	for _, c := range result.Clients {
		if c.role == nil || len(c.ByName) == 0 {
			continue
		}
		for _, statement := range c.role.statements {
			lines = append(lines, "role "+s.labels.replaceIDs(c.role.name)+": "+s.formatElement(statement.elements))
		}
	}
	return lines
}

// decidingStatements returns the statements of a stage's policies and of its callers' endpoints, if they decide more than the
// verdicts show. A change of who may sign a request, or of the paths below a greedy method, then changes the report.
// So does a change for callers that are not part of the project.
func (s *Survey) decidingStatements(result *StageResult, stage *adminv1.CheckedStage) (statements []string) {
	isInexact := func(v Verdict) bool { return v == Partial || v == NeedsCredentials || v == Possible }
	inexact := slices.ContainsFunc(stage.GetCallers(), func(c *adminv1.CallerAccess) bool { return hasVerdict(c, isInexact) })
	outside := result.openings.ofStage(s.foreignEntrance())
	if !inexact && (!result.API.IsPrivate || outside.closed()) && !result.mentions(sourceAddressKeys) {
		return nil
	}
	for _, d := range result.Deployments {
		// The API's own ARN is shorter in the form that users write.
		text := strings.ReplaceAll(d.GetRestApi().GetPolicy(), strings.TrimSuffix(result.arn, result.Name+"/"), "execute-api:/")
		statements = distinct.Append(statements, s.statementsOf("resource policy", text)...)
	}
	for _, d := range result.privateDomains() {
		// The ARN contains a random ID.
		statements = append(statements, s.statementsOf("domain name "+d.Name, strings.ReplaceAll(d.policyText, d.ARN, "{"+d.Name+"}"))...)
	}
	for _, c := range result.Clients {
		for _, e := range c.reachable().endpoints {
			if inexact && result.API.IsPrivate && e.serves(result.API) {
				statements = distinct.Append(statements, s.statementsOf("endpoint "+s.labels.of(e.GetVpcEndpointId()), e.policy)...)
			}
		}
	}
	return statements
}

// statementsOf returns each statement of a policy on one line, after the policy's name.
func (s *Survey) statementsOf(name, text string) (lines []string) {
	seen := map[string]int{}
	for _, statement := range decodeStatements(text) {
		line := name + ": " + s.formatElement(statement)
		seen[line]++
		// All secrets have the same made-up value, so equal lines can stand for different callers.
		if seen[line] > 1 && placeholder.OccursIn(line) {
			line += fmt.Sprintf(" (%d)", seen[line])
		}
		lines = append(lines, line)
	}
	return lines
}

// formatElement writes a part of a policy as JSON without quotes, with labels in place of IDs and in sorted order.
func (s *Survey) formatElement(element any) string {
	var parts []string
	switch element := element.(type) {
	case map[string]any:
		for key, value := range element {
			if key != "Sid" {
				parts = append(parts, key+": "+s.formatElement(value))
			}
		}
		slices.Sort(parts)
		return "{" + strings.Join(parts, ", ") + "}"
	case []any:
		for _, value := range element {
			parts = append(parts, s.formatElement(value))
		}
		if len(parts) == 1 {
			return parts[0]
		}
		slices.Sort(parts)
		return "[" + strings.Join(parts, ", ") + "]"
	}
	return s.labels.replaceIDs(fmt.Sprint(element))
}
