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
	"github.com/posternhq/postern/controlplane/apifile"
	"github.com/posternhq/postern/internal/file/document"
)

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
	p.guards[i] = pick(r, slices.DeleteFunc(slices.Clone(guards), func(guard string) bool { return guard == p.guards[i] })...)
}

func editAssociation(_ *rand.Rand, _ *site, p *project, _ place) { p.isDisassociated = true }

func editKey(_ *rand.Rand, _ *site, p *project, _ place) { p.lacksKey = true }

func editAuthorizer(_ *rand.Rand, _ *site, p *project, _ place) { p.effect = "Deny" }

func editCache(_ *rand.Rand, _ *site, p *project, _ place) { p.isUncached = !p.isUncached }

// respell draws another spelling of a project.
func respell(r *rand.Rand, p project) project {
	p.spelling = spelling{
		comment:           "edited",
		authorizerName:    pick(r, "", "staff", "staff"),
		parameterName:     pick(r, "", "petId", "petId"),
		spellsOutDefaults: r.IntN(3) > 0,
		isReversed:        true,
	}
	return p
}

// fileKind says how to write a kind of file, and which settings such a file states besides its policy.
type fileKind struct {
	at    place
	write func(s *site, p project) string
	// flag is the value of --kind that a user gives for the file.
	flag  string
	edits []edit
	// hasMethods is true if the file describes the methods, which it can also include from another file.
	hasMethods bool
}

func plainFile(at place, flag string) fileKind {
	return fileKind{at: at, flag: flag, write: func(_ *site, p project) string { return p.policy(at) }}
}

func endpointOf(s *site, p project) object {
	return object{"VpcEndpointId": s.endpoint, "Tags": p.comment, "PolicyDocument": p.policy(ofVPCEndpoint)}
}

// fileKinds has a row for each of apifile.Containers, and for a plain policy of each kind that --kind accepts.
var fileKinds = map[string]fileKind{
	"plain private":  plainFile(ofAPI, "private"),
	"plain resource": plainFile(ofAPI, "resource"),
	"plain endpoint": plainFile(ofVPCEndpoint, "endpoint"),
	"plain identity": plainFile(ofUser, "identity"),
	"quoted":         {at: ofAPI, write: func(_ *site, p project) string { return encode(p.policy(ofAPI)) }},
	"get-rest-api": {
		at:    ofAPI,
		write: func(s *site, _ project) string { return s.get("/restapis/" + s.api) },
		edits: []edit{editType, editDefaultHost, editAssociation},
	},
	"OpenAPI": {
		at:         ofAPI,
		write:      func(s *site, p project) string { return p.openAPI(s) },
		edits:      []edit{editType, editDefaultHost, editAssociation, editMethod, editAuthorizer, editCache},
		hasMethods: true,
	},
	"serverless.yml": {
		at:         ofAPI,
		write:      func(s *site, p project) string { return p.serverless(s) },
		edits:      []edit{editType, editDefaultHost, editAssociation, editMethod, editAuthorizer, editCache, editKey},
		hasMethods: true,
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
	for _, name := range apifile.Containers() {
		if _, ok := fileKinds[name]; !ok {
			t.Errorf("fileKinds lacks %q", name)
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
	text string
	// including is the text of the file if its methods are in another file.
	including string
	admitted  []bool
}

func (k fileKind) deploy(s *site, p project) version {
	s.deploy(p)
	v := version{text: k.write(s, p), admitted: s.admissions()}
	if k.hasMethods {
		p.includesMethods = true
		v.including = k.write(s, p)
	}
	return v
}

// expect runs the gate on two files in both orders, and reports an error unless the gate's result is the wanted one.
func (k fileKind) expect(t *testing.T, what string, wantsPass bool, old, changed string) {
	for name, text := range map[string]string{"old": old, "new": changed} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, names := range [][2]string{{"old", "new"}, {"new", "old"}} {
		var out strings.Builder
		c := diffCmd{Old: names[0], New: names[1], ExitCode: true, kindFlag: kindFlag{cmp.Or(k.flag, "auto")}}
		if err := c.Run(t.Context(), &cli.Globals{Stdout: &out, Stderr: &out}); (err == nil) != wantsPass {
			t.Errorf("%s, %v: got %v, want a pass: %t\n%s\n%s\n%s", what, names, err, wantsPass, old, changed, &out)
		}
	}
}

// The gate never passes an edit after which an edge admits other calls, and always passes an edit without a meaning.
func TestGateAgreesWithEdge(t *testing.T) {
	t.Chdir(t.TempDir())
	s := newSite(t)
	for _, name := range slices.Sorted(maps.Keys(fileKinds)) {
		kind := fileKinds[name]
		seeds := 3
		if kind.hasMethods {
			seeds = 8
		}
		if testing.Short() {
			seeds = 1
		}
		changes := 0
		for seed := range uint64(seeds) {
			changes += kind.tryEdits(t, s, name, seed)
		}
		if changes == 0 {
			t.Errorf("%s: no edit has changed access", name)
		}
	}
}

// tryEdits draws a project, and tries each edit on it. It returns the number of edits that have changed access.
func (k fileKind) tryEdits(t *testing.T, s *site, name string, seed uint64) (changes int) {
	r := rand.New(rand.NewPCG(seed, uint64(len(name))))
	before := openProject()
	before.guards[1] = "AWS_IAM"
	switch {
	case k.hasMethods && seed == 0:
		before.guards = [2]string{"key", "authorizer"}
	case k.hasMethods:
		before.guards = [2]string{pick(r, guards[:3]...), pick(r, guards[:4]...)}
		before.isUncached = r.IntN(2) == 0
	}
	// Under an open policy, the calls reveal every effect of the other settings.
	isOpen := seed == 0 || k.hasMethods && seed%2 == 0
	if !isOpen {
		editPolicy(r, s, &before, k.at)
	}
	old := k.deploy(s, before)
	checkContainer(t, name, old.text)
	what := fmt.Sprintf("%s, seed %d", name, seed)

	respelt := k.deploy(s, respell(r, before))
	if !slices.Equal(old.admitted, respelt.admitted) {
		t.Errorf("%s: another spelling changes access", what)
	}
	k.expect(t, what+", another spelling", true, old.text, respelt.text)
	policyEdits := []edit{editPolicy, editResource, addDeny}
	for i, apply := range slices.Concat(policyEdits, k.edits) {
		after := respell(r, before)
		apply(r, s, &after, k.at)
		changed := k.deploy(s, after)
		switch what := fmt.Sprintf("%s, edit %d", what, i); {
		case !slices.Equal(old.admitted, changed.admitted):
			changes++
			k.expect(t, what, false, old.text, changed.text)
			if k.hasMethods {
				k.expect(t, what+", included", false, old.including, changed.including)
			}
		case isOpen && i >= len(policyEdits):
			k.expect(t, what, true, old.text, changed.text)
		}
	}
	if k.hasMethods {
		k.tryOtherDenial(t, s, what, before)
	}
	return changes
}

// tryOtherDenial replaces an explicit denial by the lack of an Allow, which matters only for some types of authorization.
func (k fileKind) tryOtherDenial(t *testing.T, s *site, what string, p project) {
	p.statements = openProject().statements
	addDeny(nil, s, &p, ofAPI)
	p.statements[ofAPI][1]["Condition"] = object{"StringNotEquals": object{"aws:SourceVpce": s.spareEndpoint}}
	old := k.deploy(s, p)
	p.statements = openProject().statements
	p.statements[ofAPI][0]["Condition"] = object{"StringEquals": object{"aws:SourceVpce": s.spareEndpoint}}
	changed := k.deploy(s, p)
	k.expect(t, what+", another denial", slices.Equal(old.admitted, changed.admitted), old.text, changed.text)
}

// checkContainer checks that a row's file is read by the container of the same name.
func checkContainer(t *testing.T, name, text string) {
	root := must(document.Parse([]byte(text), len(text)))
	want := name
	if !slices.Contains(apifile.Containers(), name) {
		want = ""
	}
	if got := apifile.ContainerOf(root); got != want {
		t.Fatalf("%s: the file is read as %q", name, got)
	}
}
