package finding

import (
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Kind is a row of the table of findings.
type Kind struct {
	// Name must never change, because users accept findings by their names.
	Name     string
	Severity adminv1.Severity
	// Meaning is one sentence for the manual.
	Meaning string
	// Fix is the usual fix. A rule can give a more exact one.
	Fix string

	// inStage holds the rules for each stage.
	inStage []stageRule
	// withoutStage is the rule for each API that has no stage, or nil.
	withoutStage func(*check, *access.API) []problem
	// inProject is the rule for the project as a whole, or nil.
	inProject func(*check) ([]problem, error)
	// despiteSilentEdges is set if inStage applies even while an edge may serve an older version.
	despiteSilentEdges bool
	// despiteSpareStage is set if inStage applies even to the stage that SAM adds, which nobody is meant to call.
	despiteSpareStage bool
}

// stageRule returns the problems of one kind that a stage has. It does not depend on the results of other rules.
type stageRule func(*review) []problem

const (
	fault = adminv1.Severity_SEVERITY_FAULT
	doubt = adminv1.Severity_SEVERITY_DOUBT
	note  = adminv1.Severity_SEVERITY_NOTE
)

// Kinds returns the rows of the table: the faults, then the doubts, and then the notes.
func Kinds() []Kind {
	all := slices.Clone(kinds)
	for i := range all {
		all[i].Fix = expandFix(all[i].Fix, "")
	}
	return all
}

var kinds = []Kind{
	{
		Name:     "nobody-can-call",
		Severity: fault,
		Meaning:  "No caller can call an API or a stage, or nobody can have the credentials that a method requires.",
		Fix:      passHop,
		inStage: []stageRule{
			emptyStage, closedStage, callersWithoutGroup, missingUsagePlan, missingKeySource, unsetIdentitySource,
		},
		withoutStage: missingStage,
	},
	{
		Name:     "policy-admits-nobody",
		Severity: fault,
		Meaning:  "The resource policy refuses every request, from any VPC and with any credentials.",
		Fix: "Allow some callers, and check that no Deny applies to them. " +
			"Several endpoints belong in one condition, as a list. Then deploy the API again.",
		inStage: []stageRule{closedPolicy},
	},
	{
		Name:     "unreachable-backend",
		Severity: fault,
		Meaning:  "A method cannot reach its backend or its authorizer, or turns the backend's success into an error.",
		Fix:      passHop,
		inStage:  []stageRule{unreachableBackends, privateBackends},
	},
	{
		Name:     "some-connections",
		Severity: fault,
		Meaning:  "A caller gets through on some connections and not on others, for example in only one zone.",
		Fix:      passHop,
		inStage:  []stageRule{brokenPaths, refusedPaths},
	},
	{
		Name:      "broken-domain-name",
		Severity:  fault,
		Meaning:   "A custom domain name leads nobody to its stage, now or after a failover.",
		Fix:       passHop,
		inStage:   []stageRule{closedDomains, perName(stoppedAfterFailover), perName(stoppedName)},
		inProject: unmappedDomains,
	},
	{
		Name:     "not-judged",
		Severity: doubt,
		Meaning: "An edge may serve an older version, or a request depends on an unknown value " +
			"or cannot be followed to its end.",
		Fix:                "Test this caller with real requests.",
		inStage:            []stageRule{unjudgedCallers},
		withoutStage:       formerStages,
		despiteSilentEdges: true,
		despiteSpareStage:  true,
	},
	{
		Name:     "not-deployed",
		Severity: doubt,
		Meaning:  "A resource that Postern lacks is on the network path to an API, or the command after `--` has failed.",
		Fix:      "On AWS, such a resource may stop callers or bring in others, even from the internet. Review it, and accept this doubt.",
		inStage:  []stageRule{standInsOnTheWay},
	},
	{
		Name:     "unseen-callers",
		Severity: doubt,
		Meaning:  "Only callers that the check cannot try may get through, such as those of another team's VPC.",
		Fix:      "If only such callers are intended, accept this doubt. Otherwise: " + passHop,
		inStage:  []stageRule{onlyOutsideCallers, onlyUnseenCallers},
	},
	{
		Name:     "no-deployed-caller",
		Severity: doubt,
		Meaning:  "A new client could call the stage, but none of the project's functions and instances can.",
		Fix:      passHop,
		inStage:  []stageRule{stoppedCallers, requiredEndpointGroup},
	},
	{
		Name:     "one-zone-only",
		Severity: doubt,
		Meaning:  "Nothing deployed calls the stage, and new clients of a VPC get through in only one of its zones.",
		Fix:      passHop,
		inStage:  []stageRule{stoppedZones},
	},
	{
		Name:     "no-api-key",
		Severity: doubt,
		Meaning:  "A method requires an API key, but the stage's usage plans have no enabled key, or a limit of 0.",
		Fix:      "Add an enabled key to the usage plan, and raise its rate, burst and quota if they are 0.",
		inStage:  []stageRule{missingKey},
	},
	{
		Name:     "token-and-signature",
		Severity: doubt,
		Meaning:  "A policy requires a signature, but the authorizer's token needs the same header.",
		Fix: "Let the policy of the endpoint or the domain name allow anonymous callers, " +
			"or move the token to another header.",
		inStage: []stageRule{tokenBesideSignature},
	},
	{
		Name:     "missing-service",
		Severity: doubt,
		Meaning:  "An integration calls an AWS service that neither Postern nor another emulator provides.",
		Fix:      "Give the cluster an emulator of that service with --other-services, or accept this doubt.",
		inStage:  []stageRule{missingServices},
	},
	{
		Name:     "no-target",
		Severity: doubt,
		Meaning:  "The load balancer behind an integration responds by itself, or waits for a service to register targets.",
		Fix:      "Unless that is intended, correct the listener's rules or the integration's URI.",
		inStage:  []stageRule{missingTargets, awaitedTargets},
	},
	{
		Name:     "diverted-requests",
		Severity: doubt,
		Meaning:  "A load balancer in front of the API keeps some requests from their method.",
		Fix:      passHop + " If that is intended, or the rule is meant for another application, accept this doubt.",
		inStage:  []stageRule{divertedRequests, perName(nameOfOtherServers)},
	},
	{
		Name:     "rewritten-signature",
		Severity: doubt,
		Meaning:  "A listener rule rewrites the host or the URL of a request that must be signed.",
		Fix:      "Remove the transform, unless clients sign that way.",
		inStage:  []stageRule{rewrittenSignatures},
	},
	{
		Name:     "untried-rule",
		Severity: doubt,
		Meaning:  "A listener rule may act on real requests, but the check could not make up a request for it.",
		Fix:      "Try a request that matches the rule, and then accept this doubt.",
		inStage:  []stageRule{stageBehindRule, untriedRules, perName(nameBehindRule)},
	},
	{
		Name:     "inner-credentials",
		Severity: doubt,
		Meaning:  "A method leads to another API, which requires credentials that the integration does not add.",
		Fix: "If clients send a token or a key that the integration passes on, accept this doubt. " +
			"An integration cannot sign a request.",
		inStage: []stageRule{innerCredentials},
	},
	{
		Name:     "divided-subnet",
		Severity: doubt,
		Meaning:  "A security group, a network ACL or a policy covers only a part of a calling function's subnet.",
		Fix:      "Name whole subnets in the rule, or the function's security group.",
		inStage:  []stageRule{dividedSubnets},
	},
	{
		Name:     "header-required",
		Severity: doubt,
		Meaning:  "A function or an instance resolves none of the API's names, so it must name the API in a header.",
		Fix:      passHop + " Accept this doubt if the caller sends Host or x-apigw-api-id, or is not meant to call.",
		inStage:  []stageRule{callerWithoutName},
	},
	{
		Name:     "partial-domain-name",
		Severity: doubt,
		Meaning:  "A custom domain name works for some of the stage's callers, but fails for another.",
		Fix:      passHop + " Accept this doubt if that caller uses another name.",
		inStage:  []stageRule{perName(partialName)},
	},
	{
		Name:     "missing-record",
		Severity: doubt,
		Meaning:  "A custom domain name is missing from the project's hosted zone, or its lookup fails.",
		Fix:      addRecord,
		inStage:  []stageRule{perName(missingRecord)},
	},
	{
		Name:     "broken-standby",
		Severity: doubt,
		Meaning:  "A name works now, but after a failover it can have an address at which requests stop.",
		Fix:      passHop,
		inStage:  []stageRule{stoppedStandby},
	},
	{
		Name:     "stray-name",
		Severity: doubt,
		Meaning:  "A DNS record leads to an endpoint, but is not a custom domain name, so its requests reach no API.",
		Fix: "Create a custom domain name for it, with a mapping. " +
			"Accept this doubt if clients name the API in a header. Otherwise: " + passHop,
		inProject: strayNames,
	},
	{
		Name:     "failing-mock",
		Severity: doubt,
		Meaning:  "A mock integration responds with a server error.",
		Fix:      "Unless that is intended, correct its statusCode or its integration responses.",
		inStage:  []stageRule{failingMocks},
	},
	{
		Name:     "backend-address",
		Severity: doubt,
		Meaning:  "An integration without a VPC link calls a host that a request from the internet does not reach.",
		Fix:      useLink + " Accept this doubt if the integration's parameters or headers let real requests pass.",
		inStage:  []stageRule{stoppedBackends},
	},
	{
		Name:     "literal-parameter",
		Severity: doubt,
		Meaning:  "A policy has a path parameter such as {id} in an ARN, where requests have the parameter's value.",
		Fix:      "Write * in place of the parameter.",
		inStage:  []stageRule{literalParameters},
	},
	{
		Name:     "refused-preflight",
		Severity: doubt,
		Meaning:  "A method OPTIONS sends CORS headers, but refuses the preflight request of a browser, which has no credentials.",
		Fix: "Remove the authorization and the API key from that method, and allow it in the policies. " +
			"In SAM, set AddDefaultAuthorizerToCorsPreflight to false. Accept this doubt if no browser calls the API.",
		inStage: []stageRule{refusedPreflights},
	},
	{
		Name:     "unused-parameter",
		Severity: doubt,
		Meaning:  "An integration maps a path parameter that its URI lacks, so all requests go to the same path.",
		Fix:      "Add the parameter to the URI, or remove the mapping.",
		inStage:  []stageRule{unusedPathParameters},
	},
	{
		Name:     "broken-url",
		Severity: doubt,
		Meaning:  "A function has a URL of an API in its environment, but its requests to that URL are stopped.",
		Fix:      passHop + " Accept this doubt if the function does not call that URL.",
		inStage:  []stageRule{brokenURLs},
	},
	{
		Name:     "required-group",
		Severity: note,
		Meaning:  "Only a client with a certain security group could call the stage, and none is deployed.",
		Fix:      passHop,
		inStage:  []stageRule{requiredClientGroup},
	},
	{
		Name:     "unresolved-name",
		Severity: note,
		Meaning:  "No client resolves the API's own names, or a custom domain name outside the project's hosted zones.",
		Fix:      addRecord,
		inStage:  []stageRule{stageWithoutName, perName(outsideName)},
	},
	{
		Name:     "closed-method",
		Severity: note,
		Meaning:  "No ordinary request gets through to a method, although other methods of the stage work.",
		Fix:      passHop,
		inStage:  []stageRule{closedMethods},
	},
	{
		Name:     "undeployed-changes",
		Severity: note,
		Meaning:  "The API has saved changes that the stage does not serve.",
		Fix:      "Deploy the API again.",
		inStage:  []stageRule{undeployedChanges},
	},
	{
		Name:     "open-to-any-vpc",
		Severity: note,
		Meaning:  "Any VPC of any account could call the stage without credentials.",
		Fix:      "Add a condition on aws:SourceVpce or aws:SourceVpc to the resource policy.",
		inStage:  []stageRule{openPolicy},

		despiteSpareStage: true,
	},
	{
		Name:     "single-zone",
		Severity: note,
		Meaning:  "Callers use an endpoint that exists in only one availability zone.",
		Fix:      "Add a subnet in a second zone to the endpoint.",
		inStage:  []stageRule{singleZoneEndpoints},
	},
}
