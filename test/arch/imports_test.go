// Package arch checks the rules of this project that a compiler does not check:
// which packages may import which others, that every package has a comment that
// describes it, and that metrics are named consistently.
package arch

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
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
	Deps         []string
	TestImports  []string
	XTestImports []string
}

var listModule = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "list", "-json=ImportPath,Dir,Doc,GoFiles,Imports,Deps,TestImports,XTestImports", module+"/...").Output()
})

// packages lists the packages of the module.
func packages(t *testing.T) []pkg {
	t.Helper()
	out, err := listModule()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []pkg
	for dec := json.NewDecoder(strings.NewReader(string(out))); dec.More(); {
		var p pkg
		if err := dec.Decode(&p); err != nil {
			t.Fatalf("decode the output of go list: %v", err)
		}
		all = append(all, p)
	}
	if len(all) < 20 {
		t.Fatalf("go list found only %d packages, want at least 20: the rules would check almost nothing", len(all))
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

const diagnosisOrder = "imports must run from admin to finding, access, trace and model, in that order"

var bans = []ban{
	{in: "controlplane/state", banned: []string{"controlplane", "dataplane", "dnsprop", "internal", "google.golang.org/grpc", "github.com/hashicorp/raft"},
		allowed: []string{"controlplane/state"},
		reason:  "the replicated state contains only records, guards and Views, and must not depend on the network, a clock or Raft"},
	{in: "controlplane/state", banned: []string{"time", "math/rand", "math/rand/v2", "crypto/rand", "os"},
		reason: "replicas would diverge if they read a clock, random numbers or a file"},
	{in: "controlplane/fsm", banned: []string{"controlplane", "dataplane", "dnsprop"}, allowed: []string{"controlplane/state", "controlplane/fsm"},
		reason: "the FSM only connects Raft to package state, and must not depend on anything else"},
	{in: "controlplane/service", banned: []string{"controlplane/cluster", "controlplane/fsm", "controlplane/api/awshttp", "controlplane/publish", "controlplane/snapshot", "github.com/hashicorp/raft", "net/http"},
		reason: "services work on a View, and must reach the cluster only through the interface that package service declares"},
	{in: "controlplane/service", banned: []string{"dataplane", "dnsprop"}, allowed: []string{"dataplane/mapping", "dataplane/permission", "dataplane/policy", "dataplane/route", "dataplane/schema", "dnsprop/propagation", "dnsprop/rdata", "dnsprop/resolver", "dnsprop/zone"},
		reason: "services may import only those packages of dataplane and dnsprop that do no I/O, to validate input, " +
			"test methods and compute when a DNS change becomes visible"},
	{in: "controlplane/emulator", banned: []string{"controlplane/cluster", "controlplane/publish", "controlplane/snapshot", "github.com/hashicorp/raft"},
		reason: "emulated services must reach the cluster through package service, as the core services do"},
	{in: "controlplane/service/apigateway/openapi", banned: []string{"controlplane", "dataplane", "net", "net/http", "os", "google.golang.org/grpc"},
		reason: "OpenAPI import and export only convert values, and must not use files, the network or stored state"},
	{in: "controlplane/service/apigateway/sdk", banned: []string{"controlplane", "dataplane", "net", "net/http", "os", "google.golang.org/grpc"},
		reason: "SDK generation must depend only on its input, not on files, the network or stored state"},
	{in: "controlplane/model", banned: []string{"controlplane/diagnose", "internal/clock", "internal/sched", "golang.org/x/sync"},
		reason: "model holds pure functions of a View; code that asks edges or starts goroutines belongs in diagnose"},
	{in: "controlplane/diagnose", banned: []string{"controlplane/service/admin"}, reason: diagnosisOrder},
	{in: "controlplane/diagnose", except: "controlplane/diagnose/finding",
		banned: []string{"controlplane/diagnose/finding", "controlplane/diagnose/access"}, reason: diagnosisOrder},
	{in: "controlplane/model/ec2kind", banned: []string{"controlplane/service", "controlplane/api/auth", "controlplane/state", "dataplane", "net", "google.golang.org/grpc"},
		reason: "the EC2 service and the authorization guard share the table of resource kinds, so it must depend on neither"},
	{in: "controlplane/service", except: "controlplane/service/admin", banned: []string{"controlplane/service/admin", "controlplane/service/apigateway", "controlplane/service/ec2", "controlplane/emulator/ecr", "controlplane/service/iam", "controlplane/emulator/logs", "controlplane/service/resolver", "controlplane/service/route53", "controlplane/emulator/s3", "controlplane/emulator/ssm"}, allowed: []string{"controlplane/service/apigateway/difference", "controlplane/service/apigateway/openapi", "controlplane/service/apigateway/sdk", "controlplane/service/iam/totp"},
		reason: "neither a service nor shared code may import another service; move what both need to service or dnschange"},
	{in: "controlplane/service/admin", banned: []string{"controlplane/service/apigateway", "controlplane/service/route53"},
		reason: "admin calls ec2 and iam to create network interfaces and accounts, and must not import other services"},
	{in: "controlplane/service/iam", banned: []string{"controlplane/service/dnschange", "dnsprop"},
		reason: "IAM creates no DNS records, so it must not depend on DNS packages"},
	{in: "controlplane/model/identity", banned: []string{"controlplane", "dataplane", "dnsprop", "google.golang.org/grpc"}, allowed: []string{"controlplane/state", "controlplane/model/identity", "dataplane/policy"},
		reason: "services, the authorization guard and snapshots share the lookup of a key's owner, so it must need only a View"},
	{in: "controlplane/api/awshttp", banned: []string{"controlplane/state", "controlplane/cluster", "controlplane/service", "dataplane", "dnsprop"},
		allowed: []string{"dataplane/policy/lookalike"},
		reason:  "awshttp only translates protocols, and must call services as any other client does"},
	{in: "controlplane/snapshot", banned: []string{"controlplane/cluster", "controlplane/service", "google.golang.org/grpc", "dataplane", "dnsprop"}, allowed: []string{"dnsprop/propagation"},
		reason: "a snapshot must be computed from a View alone"},
	{in: "controlplane/dnsfeed", banned: []string{"controlplane/cluster", "controlplane/service", "google.golang.org/grpc", "dataplane"},
		reason: "DNS resources must be computed from a View alone"},
	{in: "controlplane/publish", banned: []string{"controlplane/cluster", "controlplane/service", "dataplane", "dnsprop"},
		reason: "the publisher only delivers snapshots, and must not build or interpret them"},
	{in: "dataplane", banned: []string{"controlplane", "dnsprop"},
		reason: "an edge must serve requests without the control plane or the DNS simulator, so it must not import their code"},
	{in: "dataplane/policy", banned: []string{"net", "net/http", "google.golang.org/grpc", "google.golang.org/protobuf", "proto", "internal"},
		reason: "other programs import the policy engine, so it must not depend on the network or the rest of Postern"},
	{in: "dataplane/listen", banned: []string{"dataplane/edge", "dataplane/integration", "dataplane/policy", "dataplane/receive"},
		reason: "listeners accept any handler, and must not depend on how requests are handled"},
	{in: "dataplane/usage", banned: []string{"net", "net/http", "dataplane"}, allowed: []string{"dataplane/usage"},
		reason: "usage counters work on keys and limits alone, and must not depend on the network or the edge's configuration"},
	{in: "dataplane/route", banned: []string{"net", "net/http", "google.golang.org/grpc"},
		reason: "routing must not use the network"},
	{in: "dataplane/mapping", banned: []string{"net", "net/http", "os", "google.golang.org/grpc", "dataplane"}, allowed: []string{"dataplane/mapping", "dataplane/route"},
		reason: "edges and TestInvokeMethod share the mapping code, so it must not do I/O or depend on the edge"},
	{in: "dataplane/schema", banned: []string{"net", "net/http", "os", "google.golang.org/grpc", "controlplane", "dataplane"},
		reason: "edges and the control plane share model validation, so it must depend on neither, and must never fetch a URL"},
	{in: "dataplane/compile", banned: []string{"net", "net/http", "google.golang.org/grpc"},
		reason: "compiling a snapshot must not use the network"},
	{in: "controlplane/apierr", banned: []string{"controlplane", "dataplane", "dnsprop"},
		reason: "every service imports apierr, so apierr must not import any of them"},
	{in: "controlplane/api/constraint", banned: []string{"controlplane", "dataplane", "dnsprop"}, allowed: []string{"controlplane/api/httprule", "controlplane/apierr"},
		reason: "constraints come from the .proto files, and must not depend on a particular service"},
	{in: "dnsprop", banned: []string{"controlplane", "dataplane"},
		reason: "the DNS simulator must be usable without the control plane and the data plane"},
	{in: "internal", banned: []string{"chaos", "controlplane", "dataplane", "deploy", "dnsprop", "cmd", "test"},
		allowed: []string{"dataplane/policy/lookalike"}, // It imports only the standard library.
		reason:  "internal packages are the lowest layer, and must not import the packages that are built on them"},
	{in: "internal/vpc/topology", banned: []string{"net", "os", "time", "math/rand", "math/rand/v2", "google.golang.org/grpc"},
		reason: "edges and the control plane must compute the same result from the same input, without I/O, clocks or randomness"},
	{in: "examples", banned: []string{"chaos", "cmd", "controlplane", "dataplane", "deploy", "dnsprop", "internal", "test"},
		reason: "users copy the examples into their own modules, so the examples may import only the generated clients"},
	{in: "chaos/rollout", banned: []string{"controlplane", "dataplane", "deploy"}, allowed: []string{"dataplane/compile"},
		reason: "a rollout is an ordinary client, and must reach the cluster only through its API"},
	{in: "chaos/traffic", banned: []string{"controlplane", "dataplane", "deploy"}, allowed: []string{"dataplane/route"},
		reason: "traffic must reach an API as any client does, and shares only the router with the edges"},
	{in: "chaos/policybench", banned: []string{"controlplane", "dataplane", "deploy", "net", "net/http", "google.golang.org/grpc"},
		allowed: []string{"dataplane/policy"},
		reason:  "the policy benchmark measures only the policy engine, and must not need a cluster"},
	{in: "deploy", banned: []string{"chaos"}, reason: "the chaos lab imports deploy to run clusters, so deploy must not import the lab"},
	{in: "deploy/processes", banned: []string{"controlplane", "dataplane", "dnsprop", "cmd", "test"},
		reason: "this package starts the binary as a user would, and must not depend on the code inside it"},
}

// TestCommandGroups checks that a group of commands imports no other group. What two of them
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
			if within(imported, commands) && !within(imported, commands+"/cli") && !within(imported, p.ImportPath) {
				t.Errorf("command group %s imports command group %s: move what both need to cmd/postern/cli",
					group, strings.TrimPrefix(imported, commands+"/"))
			}
		}
	}
	if groups < 5 {
		t.Errorf("found only %d command groups, want at least 5", groups)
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
	all := packages(t)
	binary := all[slices.IndexFunc(all, func(p pkg) bool { return p.ImportPath == module+"/cmd/postern" })]
	for _, path := range binary.Deps {
		if within(path, module+"/test") {
			t.Errorf("the postern binary imports the test package %s", path)
		}
	}
}

// TestQuickTestsImportNoLargeClients checks the packages outside test/, which `make test` always runs, and those under test/ that it names.
func TestQuickTestsImportNoLargeClients(t *testing.T) {
	makefile, err := os.ReadFile("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`(?m)^QUICK_UNDER_TEST := \$\(addprefix \./test/,(.+)\)$`).FindSubmatch(makefile)
	if names == nil {
		t.Fatal("the Makefile no longer defines QUICK_UNDER_TEST as this test expects")
	}
	all := packages(t)
	deps := map[string][]string{}
	for _, p := range all {
		deps[p.ImportPath] = p.Deps
	}
	for _, p := range all {
		name, isSuite := strings.CutPrefix(p.ImportPath, module+"/test/")
		if isSuite && !slices.Contains(strings.Fields(string(names[1])), name) {
			continue
		}
		for _, imported := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			for _, client := range []string{"github.com/aws/aws-sdk-go-v2/service/ec2", "github.com/aws/aws-sdk-go-v2/service/iam"} {
				if imported == client || slices.Contains(deps[imported], client) {
					t.Errorf("%s needs %s, which adds a minute to the first `make test`: use gRPC or plain HTTP", p.ImportPath, client)
				}
			}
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
				t.Errorf("an import rule for %s names %s, which contains no package: update the path", b.in, path)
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
		{"controlplane/model/reach", "controlplane/diagnose/trace", true},
		{"controlplane/diagnose/trace", "controlplane/diagnose/access", true},
		{"controlplane/diagnose/access", "controlplane/diagnose/finding", true},
		{"controlplane/diagnose/finding", "controlplane/service/admin", true},
		{"controlplane/diagnose/finding", "controlplane/diagnose/access", false},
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
	{"github.com/miekg/dns", []string{"chaos", "dnsprop", "test"}, "only dnsprop, the chaos lab and tests may use the DNS library"},
	{"github.com/hashicorp/raft", []string{"chaos/sim", "controlplane", "test"},
		"only the control plane, its simulation and tests may use Raft"},
	{"github.com/tidwall/btree", []string{"controlplane/state"}, "only package state may use the B-tree library"},
	{"github.com/gaissmai/bart", []string{"dataplane/policy/prefixtrie"},
		"the compiler repeats bart's generic code in every package that can reach its types, so use package prefixtrie"},
	{"github.com/alecthomas/kong", []string{"cmd", "test/release"}, "only commands and the release tests may use the flag parser"},
	{module + "/cmd", nil, "only packages under cmd may import a command"},
	{module + "/test/servicetest", nil, "only test files may import servicetest"},
	{module + "/deploy", []string{"chaos", "cmd", "posterntest", "test"},
		"only commands, the chaos lab and tests may start whole clusters"},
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
			t.Errorf("%s needs a package comment of at least 30 characters that says what it does", path)
		}
	}
}
