package finding_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/diagnose/finding"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/projectcheck"
)

// examples names, for each kind, a project that triggers it and a similar, correct project that does not.
var examples = map[string]struct{ trigger, similar string }{
	"nobody-can-call":      {"a peer has no route back", "only a peered VPC may call"},
	"policy-admits-nobody": {"the policy tests aws:SourceIp", "the policy admits both subnets"},
	"unreachable-backend":  {"a rule behind a greedy method has no targets", "only a rule's paths have targets"},
	"some-connections":     {"the endpoint admits one of the function's subnets", "the project is unchanged"},
	"broken-domain-name":   {"the only name refuses callers before the authorizer", "an authorizer guards the only domain name"},
	"not-judged":           {stoppedEdge, "the project is unchanged"},
	"not-deployed":         {"an accelerator leads to the load balancer", "skipped resources only watch or share the network"},
	"unseen-callers":       {"the endpoint admits only callers on premises", "the VPC has a VPN gateway"},
	"no-deployed-caller":   {"the function's role may not invoke the API", "the role may call only some paths"},
	"one-zone-only":        {"the endpoint admits one zone of an empty VPC", "the VPC has no client"},
	"no-api-key":           {"the usage plan has no key", "the usage plan has a key"},
	"token-and-signature":  {"the endpoint requires a signature beside the token", "the endpoint requires a signer"},
	"missing-service":      {"no emulator provides the backend's service", "the role may not list the bucket"},
	"no-target":            {"the integration omits the header that a rule requires", "the integration sets the header that a rule requires"},
	"diverted-requests":    {"a rule in front responds with a server error", "a rule in front forbids some paths"},
	"rewritten-signature":  {"a rule in front rewrites a signed request", "a rule in front rewrites every path"},
	"untried-rule":         {"a rule in front rewrites only paths that the check does not try", "a rule in front rewrites every path"},
	"inner-credentials":    {"an inner API requires a signature", "an inner API is open"},
	"divided-subnet":       {"the endpoint admits half of each subnet", "the policy admits both subnets"},
	"header-required":      {"private DNS is off", "private DNS is off, and the API has an alias name"},
	"partial-domain-name":  {"a second VPC's endpoint has no access association", "two VPCs use the domain name"},
	"missing-record":       {"the project's zone lacks the domain name", "the API has a domain name"},
	"broken-standby":       {"the standby record has a stale address", "the standby record leads out of the project"},
	"stray-name":           {"a record leads to the endpoint without a domain name", "the API has a domain name"},
	"failing-mock":         {"a mock selects the response for errors", "a mock responds with 410"},
	"backend-address":      {"a public API lacks the backend's path", "the backend is a public API"},
	"literal-parameter":    {"the role names a path parameter", "the role may call only some paths"},
	"refused-preflight":    {"an authorizer guards the preflight", "the preflight is open"},
	"unused-parameter":     {"the URI lacks the mapped parameter", "the URI has the mapped parameter"},
	"broken-url":           {"the function's URL does not resolve", "the function's URL has the alias name"},
	"required-group":       {"only a group that nothing deployed has is admitted", "the endpoint admits only the function's group"},
	"unresolved-name":      {"private DNS is off in an empty VPC", "the VPC has no client"},
	"closed-method":        {"a policy misses the path of a method", "the API has a second method"},
	"undeployed-changes":   {"a method is created after the deployment", "the API has a second method"},
	"open-to-any-vpc":      {"the policy requires only TLS", "the project is unchanged"},
	"single-zone":          {"the endpoint has one subnet", "the project is unchanged"},
}

func TestEveryKindHasExamples(t *testing.T) {
	planted := slices.Concat(plantedMistakes, plantedOddities)
	var names []string
	for _, k := range finding.Kinds() {
		names = append(names, k.Name)
		if !strings.HasSuffix(k.Meaning, ".") || !strings.HasSuffix(k.Fix, ".") || k.Severity == 0 {
			t.Errorf("%s needs a severity, and sentences for its meaning and its fix", k.Name)
		}
		e := examples[k.Name]
		if !slices.ContainsFunc(planted, func(m mistake) bool { return m.name == e.trigger && m.kind == k.Name }) {
			t.Errorf("no project triggers %s: plant a mistake, and name it in examples", k.Name)
		}
		if _, exists := correctProjects[e.similar]; !exists {
			t.Errorf("%s lacks a similar project: add one to correctProjects, and name it in examples", k.Name)
		}
	}
	slices.Sort(names)
	if want := slices.Sorted(maps.Keys(examples)); !slices.Equal(names, want) {
		t.Errorf("the table has the kinds %v, want each of %v once", names, want)
	}
}

// quickKinds lists the kinds whose examples run under -short. Each example deploys a whole project.
var quickKinds = []string{"nobody-can-call", "policy-admits-nobody", "unreachable-backend", "not-judged", "single-zone"}

// isLeftOut reports whether -short leaves out a project.
func isLeftOut(project string) bool {
	for _, kind := range quickKinds {
		if e := examples[kind]; e.trigger == project || e.similar == project {
			return false
		}
	}
	return testing.Short()
}

func TestPlantedMistakes(t *testing.T) { testPlanted(t, plantedMistakes, false) }

func TestPlantedOddities(t *testing.T) { testPlanted(t, plantedOddities, true) }

func testPlanted(t *testing.T, planted []mistake, wantPass bool) {
	shared := startCluster(t, 1)
	for _, m := range planted {
		if isLeftOut(m.name) {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			check := shared.check
			if m.name == stoppedEdge {
				check = checkWithStoppedEdge
			}
			report := check(t, m.edit)
			if passes(report) != wantPass || !hasFinding(report, m.kind, m.cause) {
				t.Errorf("got the findings %+v, want %s with %q, and a pass: %t", report.Findings, m.kind, m.cause, wantPass)
			}
		})
	}
}

func checkWithStoppedEdge(t *testing.T, e edit) *projectcheck.Report {
	c := startCluster(t, 2)
	c.deploy(t, e)
	must(t, c.StopEdge(t.Context(), "edge2"))
	report := collect(t, c.admin)
	if report.IsComplete() {
		t.Error("the client takes the report for complete, and would save it")
	}
	return report
}

func TestCorrectProjects(t *testing.T) {
	c := startCluster(t, 1)
	for _, name := range slices.DeleteFunc(slices.Sorted(maps.Keys(correctProjects)), isLeftOut) {
		t.Run(name, func(t *testing.T) {
			report := c.check(t, correctProjects[name])
			if !passes(report) {
				t.Errorf("got the findings %+v, want a pass", report.Findings)
			}
			for _, f := range report.Findings {
				if examples[f.Kind].similar == name {
					t.Errorf("got the finding %+v, want none of that kind", f)
				}
			}
		})
	}
}

func passes(r *projectcheck.Report) bool {
	result := r.Result()
	return result.Status() == evidence.Observed
}

func hasFinding(r *projectcheck.Report, kind, partOfCause string) bool {
	return slices.ContainsFunc(r.Findings, func(f projectcheck.Finding) bool {
		return f.Kind == kind && strings.Contains(f.Cause, partOfCause)
	})
}
