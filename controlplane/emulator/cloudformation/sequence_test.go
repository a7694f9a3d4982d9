package cloudformation_test

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
)

var seeds = flag.Int("seeds", 0, "number of seeds for the random tests of stacks (default: 1 with -short, otherwise 12)")

// eachSeed runs a subtest for each seed. To repeat one, pass -run 'TestName/seed=7$' and enough -seeds.
func eachSeed(t *testing.T, test func(*testing.T, *rand.Rand)) {
	n := *seeds
	if n == 0 && testing.Short() {
		n = 1
	} else if n == 0 {
		n = 12
	}
	for seed := range uint64(n) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

// parts returns independent groups of resources, each with its variants. A template contains at most one variant of
// each group. The variants differ by updates in place, by replacements, and by resources that come and go.
func (n memoryNode) parts() [][]string {
	api := func(path, method, stage string) string {
		deployment := "Deployment" + path + method // A new logical ID forces a new deployment, as in CDK and SAM.
		return declare("Api", "ApiGateway::RestApi", "Name: shop, Description: "+stage) +
			declare("Path", "ApiGateway::Resource", "RestApiId: !Ref Api, ParentId: !GetAtt Api.RootResourceId, PathPart: "+path) +
			declare("Method", "ApiGateway::Method", "RestApiId: !Ref Api, ResourceId: !Ref Path, Integration: {Type: MOCK}, HttpMethod: "+method) +
			"\n  " + deployment + ": {Type: AWS::ApiGateway::Deployment, DependsOn: Method, Properties: {RestApiId: !Ref Api}}" +
			declare("Stage", "ApiGateway::Stage", "RestApiId: !Ref Api, DeploymentId: !Ref "+deployment, "StageName: "+stage)
	}
	network := func(prefix, port string) string {
		return declare("Vpc", "EC2::VPC", "CidrBlock: "+prefix+".0.0/16") +
			declare("Subnet", "EC2::Subnet", "VpcId: !Ref Vpc, AvailabilityZone: us-west-2a, CidrBlock: "+prefix+".0.0/24") +
			declare("Group", "EC2::SecurityGroup", "VpcId: !Ref Vpc, GroupName: web, GroupDescription: web",
				"SecurityGroupIngress: [{IpProtocol: tcp, CidrIp: 10.0.0.0/8, FromPort: "+port+", ToPort: "+port+"}]")
	}
	function := func(role, policy, timeout string) string {
		return declare("Role", "IAM::Role", "RoleName: "+role, trust, "Policies: [{PolicyName: own, PolicyDocument: "+policy+"}]") +
			declare("Function", "Lambda::Function", "FunctionName: orders, Timeout: "+timeout, code)
	}
	parameter := func(id, name, value string) string {
		return declare(id, "SSM::Parameter", "Type: String, Name: "+name, "Value: "+value)
	}
	record := func(name, address string) string {
		return aZone + declare("Record", "Route53::RecordSet", "HostedZoneId: !Ref Zone, Type: A, TTL: 60",
			"Name: "+name+".example.com, ResourceRecords: ["+address+"]")
	}
	nested := func(resources string) string {
		url := n.objects.putTemplate(fmt.Sprintf("%x", sha256.Sum256([]byte(resources))), "Resources:"+resources)
		return declare("Inner", "CloudFormation::Stack", "TemplateURL: '"+url+"'")
	}
	return [][]string{
		{api("pets", "GET", "test"), api("pets", "PUT", "live"), api("toys", "GET", "test")},
		{network("10.9", "443"), network("10.9", "80"), network("10.8", "443")},
		{function("worker", reading, "3"), function("worker", writing, "9"), function("runner", reading, "3")},
		{parameter("Text", "one", "a"), parameter("Text", "one", "b"), parameter("Text", "two", "a")},
		{record("www", "10.0.0.1"), record("www", "10.0.0.2"), record("api", "10.0.0.1")},
		{nested(parameter("In", "in", "a")), nested(parameter("In", "in", "b")), nested(parameter("Other", "other", "a"))},
	}
}

// template returns the template with the chosen variant of each group. A choice past the last variant omits the group.
func (n memoryNode) template(choices ...int) string {
	// This resource makes each choice differ from all others, and keeps the template from being empty.
	text := "Resources:" + declare("Choice", "SSM::Parameter", fmt.Sprintf("Type: String, Name: choice, Value: '%v'", choices))
	for i, variants := range n.parts() {
		if choices[i] < len(variants) {
			text += variants[choices[i]]
		}
	}
	return text
}

// randomTemplates returns different templates, and for each one the resources of a stack that is created from it.
func (n memoryNode) randomTemplates(r *rand.Rand, count int) (templates []string, resources map[string][]string) {
	resources = map[string][]string{}
	for len(templates) < count {
		var choices []int
		for _, variants := range n.parts() {
			choices = append(choices, r.IntN(len(variants)+1))
		}
		if template := n.template(choices...); resources[template] == nil {
			templates = append(templates, template)
			resources[template] = n.resourcesOf(template)
		}
	}
	return templates, resources
}

// resourcesOf returns what exists after an undisturbed creation of the stack shop. It deletes the stack again.
func (n memoryNode) resourcesOf(template string) []string {
	n.Helper()
	n.deploy("shop", template, "CREATE_COMPLETE")
	defer n.delete("shop", "DELETE_COMPLETE")
	return n.made()
}

// broken returns a template that fails, either after a random resource or after all resources.
func broken(r *rand.Rand, template string) string {
	declarations := strings.Split(template, "\n")[1:]
	i := r.IntN(len(declarations) + 1)
	if i == len(declarations) {
		return template + failsLast
	}
	id, _, _ := strings.Cut(strings.TrimSpace(declarations[i]), ":")
	return template + strings.Replace(fails, "DependsOn: It", "DependsOn: "+id, 1)
}

// runSequence deploys a random sequence of templates. After each step, the resources must be those of the last template
// that was deployed successfully. It calls beforeStep before each step.
func runSequence(t *testing.T, r *rand.Rand, beforeStep func(memoryNode)) {
	n := startInMemory(t)
	nothing := n.made()
	templates, resources := n.randomTemplates(r, 4)
	resources[""] = nothing
	good := "" // The stack does not exist.
	for step := 0; step < 12 && !t.Failed(); step++ {
		next := templates[r.IntN(len(templates))]
		action := r.IntN(8)
		beforeStep(n)
		switch {
		case good == "" && action < 2:
			t.Logf("step %d: failing creation of\n%s", step, next)
			n.deploy("shop", broken(r, next), "ROLLBACK_COMPLETE")
			n.has("after the rollback", nothing)
			n.delete("shop", "DELETE_COMPLETE")
		case good == "":
			t.Logf("step %d: creation of\n%s", step, next)
			n.deploy("shop", next, "CREATE_COMPLETE")
			good = next
		case action == 0:
			t.Logf("step %d: deletion", step)
			n.delete("shop", "DELETE_COMPLETE")
			good = ""
		case action == 1:
			t.Logf("step %d: failing update, then RollbackStack, of\n%s", step, next)
			n.failWithoutRollback("shop", broken(r, next))
			n.must(n.RollbackStack(t.Context(), &cfnv1.RollbackStackRequest{StackName: new("shop")}))
			n.ends("shop", "UPDATE_ROLLBACK_COMPLETE")
		case action == 2:
			t.Logf("step %d: failing update, then the repaired update, to\n%s", step, next)
			n.failWithoutRollback("shop", broken(r, next))
			n.deploy("shop", next, "UPDATE_COMPLETE")
			good = next
		case action < 5 || next == good:
			t.Logf("step %d: failing update to\n%s", step, next)
			n.deploy("shop", broken(r, next), "UPDATE_ROLLBACK_COMPLETE")
		default:
			t.Logf("step %d: update to\n%s", step, next)
			n.deploy("shop", next, "UPDATE_COMPLETE")
			good = next
		}
		n.has(fmt.Sprint("after step ", step), resources[good])
	}
	if good != "" {
		n.delete("shop", "DELETE_COMPLETE")
	}
	n.has("at the end", nothing)
	if entries := n.undoEntries(); entries != 0 {
		t.Errorf("%d entries of the undo log are left", entries)
	}
}

func TestRandomDeployments(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) { runSequence(t, r, func(memoryNode) {}) })
}
