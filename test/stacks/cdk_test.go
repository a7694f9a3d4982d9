package stacks

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/test/optional"
)

// cdkLab is a cluster, and the Node.js that runs CDK.
type cdkLab struct {
	*lab
	node string
}

// nodeWithCDK returns the path of Node.js, and skips the test if that or the CDK is missing.
func nodeWithCDK(t testing.TB) string {
	t.Helper()
	node := optional.Tool(t, "node")
	if _, err := os.Stat(filepath.Join(clients, "aws-cdk")); err != nil {
		optional.Missing(t, "the CDK is not installed: run npm ci in test/conformance/clients")
	}
	return node
}

// synth synthesizes app.js with the environment variable SAYS, which sets what its APIs respond, and returns the output
// directory.
func (l cdkLab) synth(says string) string {
	l.Helper()
	out := l.TempDir()
	l.run([]string{"SAYS=" + says, "CDK_OUTDIR=" + out}, l.node, "app.js")
	return out
}

// cdk runs a CDK command as a user whose only permission is to assume the roles of the bootstrap stack.
func (l cdkLab) cdk(app string, args ...string) string {
	l.Helper()
	return l.cdkAs(l.pipeline, app, args...)
}

// cdkAs runs a CDK command with the credentials in the given environment variables, or else with the lab's credentials.
func (l cdkLab) cdkAs(user []string, app string, args ...string) string {
	l.Helper()
	return l.run(user, l.node, append([]string{filepath.Join(clients, "aws-cdk", "bin", "cdk"), "--no-notices", "--app", app}, args...)...)
}

func (l cdkLab) deploy(app string, args ...string) string {
	l.Helper()
	return l.cdk(app, append([]string{"deploy", "--require-approval", "never"}, args...)...)
}

// TestCDK deploys, changes and destroys the stacks of app.js as their author would.
func TestCDK(t *testing.T) {
	optional.Tool(t, "curl")
	node := nodeWithCDK(t)
	onEachCluster(t, func(t *testing.T, l *lab) { deployCDK(t, cdkLab{l, node}) })
}

func deployCDK(t *testing.T, l cdkLab) {
	app := l.synth("hello")
	l.cdkAs(nil, app, "bootstrap", "aws://123456789012/us-west-2")
	said := l.deploy(app, "--all")
	shop, vpc, admin := l.output(said, "Shop.Url"), l.output(said, "Shop.VpcId"), l.output(said, "Admin.Url")
	orders, platform := l.output(said, "Orders.Url"), l.output(said, "Platform.VpcId")
	answer := func(says, mock string) {
		t.Helper()
		got := []string{l.call(vpc, shop), l.call("internet", "-H", "Authorization: open", admin), l.call(platform, orders)}
		if want := []string{says + " from /pets", says + " to GET", mock}; !slices.Equal(got, want) {
			t.Errorf("Shop, Admin and Orders answer %q, want %q", got, want)
		}
	}
	answer("hello", "hello")
	for _, refusal := range []string{l.call("internet", "-H", "Authorization: shut", admin), l.call(vpc, orders)} {
		if !strings.Contains(refusal, "not authorized") {
			t.Errorf("another token or VPC gets %q", refusal)
		}
	}
	if said := l.deploy(app, "Shop"); !strings.Contains(said, "no changes") {
		t.Errorf("the same again:\n%s", said)
	}

	app = l.synth("moin")
	said = l.cdk(app, "diff", "Shop", "Admin", "Orders")
	if strings.Count(said, "[~] AWS::Lambda::Function") != 2 || !strings.Contains(said, "[~] AWS::ApiGateway::Method") || !strings.Contains(said, "stacks with differences: 3") {
		t.Errorf("diff:\n%s", said)
	}
	l.deploy(app, "Shop", "Admin", "Orders")
	answer("moin", "moin")
	// A hotswap changes resources with the caller's own permissions.
	l.cdkAs(nil, l.synth("swapped"), "deploy", "--require-approval", "never", "Shop", "Admin", "Orders", "--hotswap")
	answer("swapped", "moin") // a hotswap changes a method, but deploys no API
	id, _, _ := strings.Cut(strings.TrimPrefix(orders, "https://"), ".")
	methods := func() string {
		const get = `curl -sS --aws-sigv4 aws:amz:us-west-2:apigateway -u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "$0"`
		return l.run(nil, "sh", "-c", get, l.api+"/restapis/"+id+"/resources?embed=methods")
	}
	if now := methods(); !strings.Contains(now, "swapped") {
		t.Errorf("after a hotswap, Orders has %s", now)
	}
	if l.deploy(app, "Orders", "--exclusively", "--revert-drift"); !strings.Contains(methods(), "moin") {
		t.Errorf("without its drift, Orders has %s", methods())
	}
	l.cdk(app, "destroy", "--all", "--force")
	if left := l.run(nil, l.binary, "vpc", "list"); strings.Contains(left, vpc) || strings.Contains(left, platform) {
		t.Errorf("a VPC is still there:\n%s", left)
	}
}

// stopwatch measures the time during which a request is in flight, and the longest pause between two requests.
type stopwatch struct {
	to http.Handler

	mu       sync.Mutex
	underWay int
	since    time.Time
	busy     time.Duration
	pause    time.Duration
}

func (s *stopwatch) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.count(1)
	defer s.count(-1)
	s.to.ServeHTTP(w, r)
}

// count adjusts the number of requests in flight.
func (s *stopwatch) count(more int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.underWay > 0 {
		s.busy += time.Since(s.since)
	} else if !s.since.IsZero() {
		s.pause = max(s.pause, time.Since(s.since))
	}
	s.underWay, s.since = s.underWay+more, time.Now()
}

// lap returns the measurements and resets them.
func (s *stopwatch) lap() (busy, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	busy, pause, s.busy, s.pause, s.since = s.busy, s.pause, 0, 0, time.Time{}
	return busy, pause
}

// BenchmarkCDK times `cdk deploy` of an already synthesized application. It reports the time of the whole command, and
// the part during which a request to Postern is in flight. CDK itself uses the rest: for its startup, which a
// deployment without changes also needs, and, for a change set, for loading its database of resource types, which is
// the longest pause between two requests.
func BenchmarkCDK(b *testing.B) {
	node := nodeWithCDK(b)
	l := cdkLab{start(b), node}
	apps := []string{l.synth("hello"), l.synth("moin")}
	l.cdk(apps[0], "bootstrap", "aws://123456789012/us-west-2")
	l.deploy(apps[0], "Orders")
	api, err := url.Parse(l.api)
	if err != nil {
		b.Fatal(err)
	}
	watch := &stopwatch{to: httputil.NewSingleHostReverseProxy(api)}
	proxy := httptest.NewServer(watch)
	defer proxy.Close()
	l.env = append(l.env, "AWS_ENDPOINT_URL="+proxy.URL)
	took := map[string][]float64{}
	deploy := func(name, app string, args ...string) {
		watch.lap()
		began := time.Now()
		l.deploy(app, args...)
		busy, pause := watch.lap()
		for unit, d := range map[string]time.Duration{"-s": time.Since(began), "-postern-s": busy, "-pause-s": pause} {
			took[name+unit] = append(took[name+unit], d.Seconds())
		}
	}
	for b.Loop() {
		deploy("unchanged", apps[0], "--exclusively", "Orders")
		deploy("method", apps[1], "--exclusively", "Orders")
		deploy("method-direct", apps[0], "--exclusively", "Orders", "--method", "direct")
		deploy("first", apps[0], "Shop")
		l.cdk(apps[0], "destroy", "Shop", "--force")
	}
	for name, all := range took {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2], name)
	}
}
