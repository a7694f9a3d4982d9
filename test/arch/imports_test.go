// Package arch checks the rules of this project that a compiler does not check:
// which packages may import which others, that every package has a comment that
// describes it, and that metrics are named consistently.
package arch

import (
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/posternhq/postern"

// pkg is the output of `go list -json` for a package.
type pkg struct {
	ImportPath   string
	Dir          string
	Doc          string
	GoFiles      []string
	Imports      []string
	TestImports  []string
	XTestImports []string
}

// packages lists the packages of the module.
func packages(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Dir,Doc,GoFiles,Imports,TestImports,XTestImports", module+"/...")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []pkg
	for dec := json.NewDecoder(strings.NewReader(string(out))); dec.More(); {
		var p pkg
		if err := dec.Decode(&p); err != nil {
			t.Fatalf("go list's answer: %v", err)
		}
		all = append(all, p)
	}
	if len(all) < 20 {
		t.Fatalf("go list found %d packages: the rules below would hold of nothing", len(all))
	}
	return all
}

func within(path, folder string) bool {
	return path == folder || strings.HasPrefix(path, folder+"/")
}

// ban forbids the packages in a folder to import the banned packages, except
// for the allowed ones. Paths are import paths; those in this module are
// relative to it. A path of this or another module covers everything below it.
// A path of the standard library covers only itself ("net" does not cover
// "net/netip").
type ban struct {
	in      string
	except  string // a folder in it to which the ban does not apply
	banned  []string
	allowed []string
	reason  string
}

func (b ban) violated(path, imported string) bool {
	if !within(path, b.in) || b.except != "" && within(path, b.except) {
		return false
	}
	return slices.ContainsFunc(b.banned, func(x string) bool { return covers(x, imported) }) &&
		!slices.ContainsFunc(b.allowed, func(x string) bool { return covers(x, imported) })
}

// ours are the top folders of the module.
var ours = []string{"chaos", "cmd", "controlplane", "dataplane", "deploy", "dnsprop", "internal", "proto", "test"}

func covers(pattern, imported string) bool {
	top, _, _ := strings.Cut(pattern, "/")
	if strings.Contains(top, ".") || slices.Contains(ours, top) {
		return within(imported, pattern)
	}
	return imported == pattern
}

var bans = []ban{
	{in: "controlplane/state", banned: []string{"controlplane", "dataplane", "dnsprop", "internal", "google.golang.org/grpc", "github.com/hashicorp/raft"},
		allowed: []string{"controlplane/state"},
		reason:  "the replicated state is pure: records, guards and Views, without network, clock or consensus"},
	{in: "controlplane/state", banned: []string{"time", "math/rand", "math/rand/v2", "crypto/rand", "os"},
		reason: "replicas that read a clock, a random source or a file diverge"},
	{in: "controlplane/fsm", banned: []string{"controlplane", "dataplane", "dnsprop"}, allowed: []string{"controlplane/state", "controlplane/fsm"},
		reason: "the FSM is an adapter between raft and state and knows nothing else"},
	{in: "controlplane/service", banned: []string{"controlplane/cluster", "controlplane/fsm", "controlplane/api/awshttp", "controlplane/publish", "controlplane/snapshot", "github.com/hashicorp/raft", "net/http"},
		reason: "semantics are ordinary code on a View; the cluster is reached through the interface that service declares"},
	{in: "controlplane/service", banned: []string{"dataplane", "dnsprop"}, allowed: []string{"dataplane/mapping", "dataplane/permission", "dataplane/policy", "dataplane/route", "dataplane/schema", "dnsprop/propagation", "dnsprop/rdata", "dnsprop/resolver", "dnsprop/zone"},
		reason: "service validates policies, models, records and resolver options, tries methods, and knows when a change is visible, by packages without I/O, and nothing else of the planes"},
	{in: "controlplane/emulator", banned: []string{"controlplane/cluster", "controlplane/publish", "controlplane/snapshot", "github.com/hashicorp/raft"},
		reason: "emulated services reach the cluster as the core services do, through package service"},
	{in: "controlplane/service/apigateway/openapi", banned: []string{"controlplane", "dataplane", "net", "net/http", "os", "google.golang.org/grpc"},
		reason: "a definition and the content of an API are values: nothing is loaded, stored or asked"},
	{in: "controlplane/service/apigateway/sdk", banned: []string{"controlplane", "dataplane", "net", "net/http", "os", "google.golang.org/grpc"},
		reason: "a library is made of what it is for, and nothing else"},
	{in: "controlplane/model/ec2kind", banned: []string{"controlplane/service", "controlplane/api/auth", "controlplane/state", "dataplane", "net", "google.golang.org/grpc"},
		reason: "a kind of EC2 resource is a row of a table, which the service and the guard share"},
	{in: "controlplane/service", except: "controlplane/service/admin", banned: []string{"controlplane/service/admin", "controlplane/service/apigateway", "controlplane/service/ec2", "controlplane/emulator/ecr", "controlplane/service/iam", "controlplane/emulator/logs", "controlplane/service/resolver", "controlplane/service/route53", "controlplane/emulator/s3", "controlplane/emulator/ssm"}, allowed: []string{"controlplane/service/apigateway/difference", "controlplane/service/apigateway/openapi", "controlplane/service/apigateway/sdk", "controlplane/service/iam/totp"},
		reason: "a service knows no other, and what they share knows none: what two of them need is in service or dnschange"},
	{in: "controlplane/service/admin", banned: []string{"controlplane/service/apigateway", "controlplane/service/route53"},
		reason: "admin has interfaces and accounts made by those whose records they are, ec2 and iam, and needs no other service"},
	{in: "controlplane/service/iam", banned: []string{"controlplane/service/dnschange", "dnsprop"},
		reason: "identities have no names in DNS"},
	{in: "controlplane/model/identity", banned: []string{"controlplane", "dataplane", "dnsprop", "google.golang.org/grpc"}, allowed: []string{"controlplane/state", "controlplane/model/identity", "dataplane/policy"},
		reason: "whose a key is follows from a View: services, the guard in front of them and snapshots ask alike"},
	{in: "controlplane/api/awshttp", banned: []string{"controlplane/state", "controlplane/cluster", "controlplane/service", "dataplane", "dnsprop"},
		allowed: []string{"dataplane/policy/lookalike"},
		reason:  "awshttp translates protocols; it calls services like any other client"},
	{in: "controlplane/snapshot", banned: []string{"controlplane/cluster", "controlplane/service", "google.golang.org/grpc", "dataplane", "dnsprop"}, allowed: []string{"dnsprop/propagation"},
		reason: "a snapshot is a function of a View"},
	{in: "controlplane/dnsfeed", banned: []string{"controlplane/cluster", "controlplane/service", "google.golang.org/grpc", "dataplane"},
		reason: "DNS resources are a function of a View"},
	{in: "controlplane/publish", banned: []string{"controlplane/cluster", "controlplane/service", "dataplane", "dnsprop"},
		reason: "the publisher moves snapshots; it neither makes nor reads them"},
	{in: "dataplane", banned: []string{"controlplane", "dnsprop"},
		reason: "an edge needs no control plane to serve, not even its code"},
	{in: "dataplane/policy", banned: []string{"net", "net/http", "google.golang.org/grpc", "google.golang.org/protobuf", "proto", "internal"},
		reason: "the policy engine is a package that other programs import by itself"},
	{in: "dataplane/listen", banned: []string{"dataplane/edge", "dataplane/integration", "dataplane/policy", "dataplane/receive"},
		reason: "sockets serve whatever handler they are given"},
	{in: "dataplane/usage", banned: []string{"net", "net/http", "dataplane"}, allowed: []string{"dataplane/usage"},
		reason: "counters know keys and limits, and no table"},
	{in: "dataplane/route", banned: []string{"net", "net/http", "google.golang.org/grpc"},
		reason: "routing is pure"},
	{in: "dataplane/mapping", banned: []string{"net", "net/http", "os", "google.golang.org/grpc", "dataplane"}, allowed: []string{"dataplane/mapping", "dataplane/route"},
		reason: "mapping is pure: edges and TestInvokeMethod call it alike"},
	{in: "dataplane/schema", banned: []string{"net", "net/http", "os", "google.golang.org/grpc", "controlplane", "dataplane"},
		reason: "models are pure: edges and the control plane read them alike, and nothing is loaded from their URLs"},
	{in: "dataplane/compile", banned: []string{"net", "net/http", "google.golang.org/grpc"},
		reason: "compiling is pure"},
	{in: "controlplane/apierr", banned: []string{"controlplane", "dataplane", "dnsprop"}, reason: "every service's errors come from here, so it knows none of them"},
	{in: "controlplane/api/constraint", banned: []string{"controlplane", "dataplane", "dnsprop"}, allowed: []string{"controlplane/api/httprule", "controlplane/apierr"},
		reason: "constraints are what the .proto files say, whatever the service"},
	{in: "dnsprop", banned: []string{"controlplane", "dataplane"},
		reason: "the DNS simulator is usable by itself"},
	{in: "internal", banned: []string{"chaos", "controlplane", "dataplane", "deploy", "dnsprop", "cmd", "test"},
		allowed: []string{"dataplane/policy/lookalike"}, // It imports only the standard library.
		reason:  "internal packages are below the planes"},
	{in: "internal/vpc/topology", banned: []string{"net", "os", "time", "math/rand", "math/rand/v2", "google.golang.org/grpc"},
		reason: "edges and the control plane must reach the same decision from the same facts"},
	{in: "deploy", banned: []string{"chaos"}, reason: "the chaos lab runs clusters, and clusters do not know the lab"},
	{in: "deploy/processes", banned: []string{"controlplane", "dataplane", "dnsprop", "cmd", "test"},
		reason: "it starts the binary as any user would, whatever is in it"},
}

// TestCommandGroups checks that a group of commands knows no other group. What two of them
// need is in cmd/postern/cli or below it, and main puts the groups together.
func TestCommandGroups(t *testing.T) {
	const commands = module + "/cmd/postern"
	groups := 0
	for _, p := range packages(t) {
		group, found := strings.CutPrefix(p.ImportPath, commands+"/")
		if !found {
			continue
		}
		groups++
		for _, imported := range p.Imports {
			if within(imported, commands) && imported != commands+"/cli" && !within(imported, p.ImportPath) {
				t.Errorf("the commands %s import %s: move what both need to cmd/postern/cli", group, strings.TrimPrefix(imported, commands+"/"))
			}
		}
	}
	if groups < 5 {
		t.Errorf("only %d groups of commands were found", groups)
	}
}

// TestImports checks all imports against the bans.
func TestImports(t *testing.T) {
	for _, p := range packages(t) {
		path := strings.TrimPrefix(p.ImportPath, module+"/")
		for _, imported := range p.Imports {
			imported = strings.TrimPrefix(imported, module+"/")
			for _, b := range bans {
				if b.violated(path, imported) {
					t.Errorf("%s imports %s: %s", path, imported, b.reason)
				}
			}
		}
	}
}

// TestBinaryImportsNoTestCode checks that nothing under test/ is compiled into the binary.
func TestBinaryImportsNoTestCode(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"/cmd/postern").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for _, path := range strings.Fields(string(out)) {
		if within(path, module+"/test") {
			t.Errorf("the binary imports %s", path)
		}
	}
}

// TestBansNamePackages checks that each path in a ban exists. Otherwise, moving a package would
// silently disable its bans.
func TestBansNamePackages(t *testing.T) {
	all := packages(t)
	for _, b := range bans {
		for _, path := range slices.Concat([]string{b.in, b.except}, b.banned, b.allowed) {
			top, _, _ := strings.Cut(path, "/")
			isInside := func(p pkg) bool { return within(p.ImportPath, module+"/"+path) }
			if slices.Contains(ours, top) && !slices.ContainsFunc(all, isInside) {
				t.Errorf("a ban for %s names %s, which contains no package", b.in, path)
			}
		}
	}
}

// TestBans checks that the bans can be violated at all.
func TestBans(t *testing.T) {
	for _, c := range []struct {
		path, imported string
		want           bool
	}{
		{"controlplane/state", "time", true},
		{"controlplane/state", "controlplane/cluster", true},
		{"controlplane/state", "github.com/tidwall/btree", false},
		{"controlplane/service", "dataplane/policy", false},
		{"controlplane/service", "dataplane/edge", true},
		{"controlplane/service/apigateway", "dataplane/mapping", false},
		{"controlplane/service/apigateway", "dataplane/integration", true},
		{"dataplane/mapping", "net/textproto", false},
		{"dataplane/mapping", "dataplane/compile", true},
		{"controlplane/service", "controlplane/service/ec2", true},
		{"controlplane/service/dnschange", "controlplane/service/ec2", true},
		{"controlplane/service/ec2", "controlplane/service/iam", true},
		{"controlplane/service/ec2", "controlplane/service/dnschange", false},
		{"controlplane/service/ec2", "controlplane/cluster", true},
		{"controlplane/service/admin", "controlplane/service/ec2", false},
		{"dataplane/policy", "net/netip", false},
		{"dataplane/policy", "net", true},
		{"dataplane/edge", "net", false},
		{"dataplane/edge", "controlplane/state", true},
		{"internal/pki", "controlplane/api/rpc", true},
		{"deploy/local", "controlplane/api/rpc", false},
		{"deploy/processes", "controlplane/api/rpc", true},
	} {
		got := slices.ContainsFunc(bans, func(b ban) bool { return b.violated(c.path, c.imported) })
		if got != c.want {
			t.Errorf("%s importing %s: banned = %v, want %v", c.path, c.imported, got, c.want)
		}
	}
}

// onlyIn lists packages that only the given folders may import.
var onlyIn = []struct {
	imported string
	folders  []string
	reason   string
}{
	{"github.com/miekg/dns", []string{"chaos", "dnsprop", "test"}, "the DNS library is dnsprop's"},
	{"github.com/hashicorp/raft", []string{"chaos/sim", "controlplane", "test"}, "consensus is the cluster's"},
	{"github.com/tidwall/btree", []string{"controlplane/state"}, "tables are the state's"},
	{"github.com/alecthomas/kong", []string{"cmd", "test/release"}, "flags are the commands'"},
	{module + "/cmd", nil, "only commands import commands"},
	{module + "/test/servicetest", nil, "it is for tests alone"},
	{module + "/deploy", []string{"chaos", "cmd", "posterntest", "test"}, "only commands, the chaos lab and tests start whole clusters"},
}

// TestOnlyIn checks all imports against onlyIn.
func TestOnlyIn(t *testing.T) {
	for _, p := range packages(t) {
		path := strings.TrimPrefix(p.ImportPath, module+"/")
		for _, rule := range onlyIn {
			if slices.ContainsFunc(rule.folders, func(f string) bool { return within(path, f) }) || within(p.ImportPath, rule.imported) {
				continue
			}
			for _, imported := range p.Imports {
				if within(imported, rule.imported) {
					t.Errorf("%s imports %s: %s", path, imported, rule.reason)
				}
			}
		}
	}
}

// TestPackageComments checks that every package has a comment that describes
// it.
func TestPackageComments(t *testing.T) {
	for _, p := range packages(t) {
		path := strings.TrimPrefix(p.ImportPath, module+"/")
		if within(path, "proto") || len(p.GoFiles) == 0 {
			continue
		}
		if len(p.Doc) < 30 {
			t.Errorf("%s has no package comment that says what it owns", path)
		}
	}
}
