package policy

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/file/document"
)

// place is what a policy is attached to.
type place int

const (
	ofAPI place = iota
	ofDomain
	ofVPCEndpoint
	ofUser
	places
)

var verbs = []string{"GET", "POST"}

type object = map[string]any

func encode(v any) string { return string(must(json.Marshal(v))) }

// project holds everything that decides the calls of a site.
type project struct {
	statements   [places][]object
	endpointType string
	isDisabled   bool
	// guards holds for each of verbs "", "AWS_IAM", "key", or "absent" if the method does not exist.
	guards [2]string
	// comment has no effect.
	comment string
}

func openProject() project {
	p := project{endpointType: "PRIVATE"}
	for at := range p.statements {
		p.statements[at] = []object{{"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "*"}}
	}
	delete(p.statements[ofUser][0], "Principal")
	return p
}

func (p project) policy(at place) string {
	return encode(object{"Version": "2012-10-17", "Statement": p.statements[at]})
}

// definition returns the project's API in OpenAPI.
func (p project) definition(endpoints []string) string {
	methods := object{}
	for i, guard := range p.guards {
		method := object{
			"description": p.comment,
			"responses":   object{"200": object{"description": "OK"}},
			"x-amazon-apigateway-integration": object{
				"type":             "mock",
				"requestTemplates": object{"application/json": `{"statusCode": 200}`},
				"responses":        object{"default": object{"statusCode": "200"}},
			},
		}
		if guard != "" {
			method["security"] = []object{{guard: []string{}}}
		}
		if guard != "absent" {
			methods[strings.ToLower(verbs[i])] = method
		}
	}
	configuration := object{"disableExecuteApiEndpoint": p.isDisabled}
	if endpoints != nil {
		configuration["vpcEndpointIds"] = endpoints
	}
	return encode(object{
		"openapi": "3.0.1",
		"info":    object{"title": "shop", "version": "1"},
		"servers": []object{{"url": "/", "x-amazon-apigateway-endpoint-configuration": configuration}},
		"paths":   object{"/pets": methods},
		"components": object{"securitySchemes": object{
			"AWS_IAM": object{"type": "apiKey", "name": "Authorization", "in": "header", "x-amazon-apigateway-authtype": "awsSigv4"},
			"key":     object{"type": "apiKey", "name": "x-api-key", "in": "header"},
		}},
		policyExtension: json.RawMessage(p.policy(ofAPI)),
	})
}

func (p project) serverless() string {
	var events []object
	for i, guard := range p.guards {
		switch event := (object{"method": verbs[i], "path": "pets"}); guard {
		case "":
			events = append(events, object{"http": verbs[i] + " /pets"})
		case "AWS_IAM":
			event["authorizer"] = "aws_iam"
			events = append(events, object{"http": event})
		case "key":
			event["private"] = true
			events = append(events, object{"http": event})
		}
	}
	provider := object{"apiGateway": object{"resourcePolicy": p.statements[ofAPI], "disableDefaultEndpoint": p.isDisabled}}
	if p.endpointType == "PRIVATE" {
		provider["endpointType"] = "private"
	}
	return encode(object{"service": "shop", "provider": provider, "functions": object{"pets": object{"description": p.comment, "events": events}}})
}

// An edit changes a project. The argument at is the place of the compared policy.
type edit func(r *rand.Rand, s *site, p *project, at place)

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// editPolicy replaces or adds a statement.
func editPolicy(r *rand.Rand, s *site, p *project, at place) {
	statement := object{
		"Effect":    pick(r, "Allow", "Deny"),
		"Principal": pick[any](r, "*", "*", object{"AWS": "arn:aws:iam::" + account + ":user/bob"}),
		"Action":    "execute-api:Invoke",
		"Resource":  "arn:aws:execute-api:*:*:" + pick(r, "*", "*/*/*/*", "*/*/GET/*"),
	}
	if at == ofAPI || at == ofDomain {
		statement["Resource"] = pick(r, "*", "execute-api:/*", "execute-api:/*/*/*", "execute-api:/*/GET/*")
	}
	if operator := pick(r, "", "", "StringEquals", "StringNotEquals"); operator != "" {
		statement["Condition"] = object{operator: object{"aws:SourceVpce": s.endpoint}}
	}
	if at == ofUser {
		delete(statement, "Principal")
	}
	list := p.statements[at]
	p.statements[at] = append(slices.Clone(list[:len(list)-r.IntN(2)]), statement)
}

// editResource changes only the way in which a statement says "everything", which depends on the place of the policy.
func editResource(r *rand.Rand, _ *site, p *project, at place) {
	list := slices.Clone(p.statements[at])
	i := r.IntN(len(list))
	list[i] = maps.Clone(list[i])
	list[i]["Resource"] = "arn:aws:execute-api:*:*:*/*/*/*"
	p.statements[at] = list
}

// addDeny denies every call.
func addDeny(_ *rand.Rand, _ *site, p *project, at place) {
	statement := openProject().statements[at][0]
	statement["Effect"] = "Deny"
	p.statements[at] = append(slices.Clone(p.statements[at]), statement)
}

func editType(_ *rand.Rand, _ *site, p *project, _ place) { p.endpointType = "REGIONAL" }

func editDefaultHost(_ *rand.Rand, _ *site, p *project, _ place) { p.isDisabled = true }

func editMethod(r *rand.Rand, _ *site, p *project, _ place) {
	i := r.IntN(len(p.guards))
	p.guards[i] = pick(r, slices.DeleteFunc([]string{"", "AWS_IAM", "key", "absent"}, func(guard string) bool { return guard == p.guards[i] })...)
}

// fileKind says how to write a kind of file, and which settings such a file states besides its policy.
type fileKind struct {
	at    place
	write func(s *site, p project) string
	// flag is the value of --kind that a user gives for the file.
	flag  string
	edits []edit
}

func plainFile(at place, flag string) fileKind {
	return fileKind{at: at, flag: flag, write: func(_ *site, p project) string { return p.policy(at) }}
}

func endpointOf(s *site, p project) object {
	return object{"VpcEndpointId": s.endpoint, "Tags": p.comment, "PolicyDocument": p.policy(ofVPCEndpoint)}
}

// fileKinds has a row for each of containers, and for a plain policy of each kind that --kind accepts.
var fileKinds = map[string]fileKind{
	"plain private":  plainFile(ofAPI, "private"),
	"plain resource": plainFile(ofAPI, "resource"),
	"plain endpoint": plainFile(ofVPCEndpoint, "endpoint"),
	"plain identity": plainFile(ofUser, "identity"),
	"quoted":         {at: ofAPI, write: func(_ *site, p project) string { return encode(p.policy(ofAPI)) }},
	"get-rest-api": {
		at:    ofAPI,
		write: func(s *site, _ project) string { return s.get("/restapis/" + s.api) },
		edits: []edit{editType, editDefaultHost},
	},
	"OpenAPI": {
		at: ofAPI,
		write: func(s *site, p project) string {
			return p.definition(map[string][]string{"PRIVATE": {s.endpoint}}[p.endpointType])
		},
		edits: []edit{editType, editDefaultHost, editMethod},
	},
	"serverless.yml": {
		at:    ofAPI,
		write: func(_ *site, p project) string { return p.serverless() },
		edits: []edit{editType, editDefaultHost, editMethod},
	},
	"get-domain-name": {at: ofDomain, write: func(s *site, _ project) string {
		return s.get("/domainnames/" + domainName + "?domainNameId=" + s.domainID)
	}},
	"describe-vpc-endpoints": {at: ofVPCEndpoint, write: func(s *site, p project) string {
		return encode(object{"VpcEndpoints": []object{endpointOf(s, p)}})
	}},
	"create-vpc-endpoint": {at: ofVPCEndpoint, write: func(s *site, p project) string {
		return encode(object{"VpcEndpoint": endpointOf(s, p)})
	}},
	"get-role-policy": {at: ofUser, write: func(_ *site, p project) string {
		return encode(object{"PolicyName": p.comment, "PolicyDocument": json.RawMessage(p.policy(ofUser))})
	}},
	"get-policy-version": {at: ofUser, write: func(_ *site, p project) string {
		return encode(object{"PolicyVersion": object{"VersionId": p.comment, "Document": json.RawMessage(p.policy(ofUser))}})
	}},
}

func TestEveryKindOfFileHasARow(t *testing.T) {
	for _, c := range containers {
		if _, ok := fileKinds[c.name]; !ok {
			t.Errorf("fileKinds lacks %q", c.name)
		}
	}
	for kind := range kinds {
		if _, ok := fileKinds["plain "+kind]; !ok {
			t.Errorf("fileKinds lacks a plain policy of the kind %s", kind)
		}
	}
}

// version is a project as a file shows it, and as an edge serves it.
type version struct {
	text     string
	admitted []bool
}

func (k fileKind) deploy(s *site, p project) version {
	s.deploy(p)
	return version{k.write(s, p), s.admissions()}
}

// passes runs the gate on two files, and returns its output too.
func (k fileKind) passes(t *testing.T, old, changed version) (bool, string) {
	for name, text := range map[string]string{"old": old.text, "new": changed.text} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	c := diffCmd{Old: "old", New: "new", ExitCode: true, kindFlag: kindFlag{cmp.Or(k.flag, "auto")}}
	err := c.Run(t.Context(), &cli.Globals{Stdout: &out, Stderr: &out})
	return err == nil, fmt.Sprintf("%s\n%s\n%s%v", old.text, changed.text, &out, err)
}

// The gate never passes an edit after which an edge admits other calls, and always passes an edit without a meaning.
func TestGateAgreesWithEdge(t *testing.T) {
	t.Chdir(t.TempDir())
	s := newSite(t)
	for _, name := range slices.Sorted(maps.Keys(fileKinds)) {
		kind := fileKinds[name]
		edits := append([]edit{editPolicy, editResource, addDeny}, kind.edits...)
		changes := 0
		for seed := range uint64(3) {
			r := rand.New(rand.NewPCG(seed, uint64(len(name))))
			before := openProject()
			before.guards[1] = "AWS_IAM"
			if seed > 0 {
				editPolicy(r, s, &before, kind.at)
			}
			old := kind.deploy(s, before)
			checkContainer(t, name, old.text)

			harmless := before
			harmless.comment = "edited"
			harmless.statements[kind.at] = slices.Clone(before.statements[kind.at])
			slices.Reverse(harmless.statements[kind.at])
			if ok, output := kind.passes(t, old, kind.deploy(s, harmless)); !ok {
				t.Errorf("%s, seed %d: a harmless edit does not pass:\n%s", name, seed, output)
			}
			for i, apply := range edits {
				after := before
				apply(r, s, &after, kind.at)
				changed := kind.deploy(s, after)
				if slices.Equal(old.admitted, changed.admitted) {
					continue
				}
				changes++
				for _, pair := range [][2]version{{old, changed}, {changed, old}} {
					if ok, output := kind.passes(t, pair[0], pair[1]); ok {
						t.Errorf("%s, seed %d: edit %d changes access, and passes:\n%s", name, seed, i, output)
					}
				}
			}
		}
		if changes == 0 {
			t.Errorf("%s: no edit has changed access", name)
		}
	}
}

// checkContainer checks that a row's file is read by the container of the same name.
func checkContainer(t *testing.T, name, text string) {
	root := must(document.Parse([]byte(text), len(text)))
	i := slices.IndexFunc(containers, func(c container) bool { return c.matches(root) })
	if j := slices.IndexFunc(containers, func(c container) bool { return c.name == name }); i != j {
		t.Fatalf("%s: the file is read by container %d, and not by %d", name, i, j)
	}
}
