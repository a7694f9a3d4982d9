package examples

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/internal/aws/servicehost"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/optional"
)

// callService is a script that calls the service $0 and waits at most $1 seconds. Any response counts as a success.
const callService = `curl -sS -o /dev/null --max-time "$1" --aws-sigv4 "aws:amz:$AWS_REGION:$0" ` +
	`--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "$AWS_ENDPOINT_URL"`

func TestOutagesStopAWSCallsOfPrograms(t *testing.T) {
	optional.Tool(t, "curl")
	optional.Namespaces(t)
	a, _ := start(t)
	a.deploy("calls", "../test/examples/testdata/programcalls.yaml", nil)
	expect := func(subnet, service string, arrives bool) {
		t.Helper()
		seconds := "0.3"
		if arrives {
			seconds = "60"
		}
		_, err := a.try("vpc", "exec", "--subnet", subnet, "Vpc", "--", "sh", "-c", callService, service, seconds)
		if arrives && err != nil || !arrives && (err == nil || !strings.Contains(err.Error(), "timed out")) {
			t.Errorf("a call of %s from %s: got %v; want a response: %t", service, subnet, err, arrives)
		}
	}
	lose := func(zone string) {
		a.postern("fault", "clear")
		a.postern("fault", "add", "zone", region+zone, "down", "--for", "1h")
	}

	expect("Private", "lambda", true)

	lose("b")
	expect("Private", "ssm", false)
	expect("Private", "sts", true)
	// A program without a path to the service reaches the cluster even from a lost zone.
	expect("Isolated", "sts", true)

	expect("Private", "lambda", false)
	why, err := a.try("vpc", "why", "idle", "https://lambda."+region+".amazonaws.com/")
	if err == nil || !strings.Contains(strings.Join(strings.Fields(why), " "), "stops the queries of the Resolver rule") {
		t.Errorf("vpc why for a function: got %s (%v), want a stop at the Resolver rule", why, err)
	}

	lose("c")
	expect("Private", "ssm", true)
	expect("Private", "sts", false)
	expect("Private", "s3", true)
	a.postern("vpc", "exec", "--subnet", "Private", "Vpc", "--", a.binary, "fault", "list")
	a.postern("vpc", "exec", "--subnet", "Private", "Vpc", "--",
		"sh", "-c", callService+` -A app/postern-cli`, "sts", "60")

	a.postern("fault", "clear")
	for instance, hasPath := range map[string]bool{"Unaddressed": false, "Assigned": true, "Elastic": true} {
		why, err := a.try("vpc", "why", instance, "https://sts."+region+".amazonaws.com/")
		why = strings.Join(strings.Fields(why), " ")
		if !strings.Contains(why, "igw-") || strings.Contains(why, "has no public address") == hasPath {
			t.Errorf("vpc why for %s: got %s (%v); want a path through the internet gateway: %t", instance, why, err, hasPath)
		}
	}
	expectCarriers(a, map[string]adminv1.DependencyKind{
		"ssm":    adminv1.DependencyKind_DEPENDENCY_KIND_ENDPOINT,
		"sts":    adminv1.DependencyKind_DEPENDENCY_KIND_NAT,
		"lambda": adminv1.DependencyKind_DEPENDENCY_KIND_RESOLVER_ENDPOINT,
	})
}

// expectCarriers checks that a call of each service is recorded, and traces the call as a sweep does.
func expectCarriers(a *account, want map[string]adminv1.DependencyKind) {
	conn, err := grpc.NewClient(strings.TrimPrefix(a.api, "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		a.Fatal(err)
	}
	defer conn.Close()
	admin := adminv1.NewAdminClient(conn)
	list, err := admin.ListFlows(a.Context(), &adminv1.ListFlowsRequest{WithinMs: time.Hour.Milliseconds()})
	if err != nil {
		a.Fatal(err)
	}
	for service, kind := range want {
		host := servicehost.Name(service, region)
		i := slices.IndexFunc(list.GetFlows(), func(f *adminv1.Flow) bool {
			return f.GetName() == host && strings.HasPrefix(f.GetSourceAddress(), "10.1.1.")
		})
		if i < 0 {
			a.Fatalf("the flows %v lack %s", list.GetFlows(), host)
		}
		call := list.GetFlows()[i]
		trace, err := admin.ExplainConnection(a.Context(), &adminv1.ExplainConnectionRequest{
			Client: call.GetClient(), Target: host, Port: call.GetPort(), Survey: true, AwsCall: true,
		})
		if !slices.ContainsFunc(trace.GetSurvey().GetDependencies(), func(d *adminv1.Dependency) bool { return d.GetKind() == kind }) {
			a.Errorf("the survey of %v is %v (%v), want a dependency of the kind %v", call, trace.GetSurvey(), err, kind)
		}
	}
}
