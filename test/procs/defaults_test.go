package procs_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/setup"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	logsv1 "github.com/posternhq/postern/proto/postern/logs/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

func dialAPI(t *testing.T, address string) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	mustAll(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestNewServerIsStrictAndKeepsItsSetting(t *testing.T) {
	for _, flags := range [][]string{nil, {"--no-strict"}} {
		c, err := clusters.New(clusters.Config{Binary: binary, Dir: t.TempDir(), Nodes: 1, NodeArgs: flags})
		mustAll(t, err)
		t.Cleanup(func() { mustAll(t, c.Close()) })
		for range 2 {
			mustAll(t, clusters.StartAll(t.Context(), c.Nodes...))
			stored, err := adminv1.NewAdminClient(dialAPI(t, c.Nodes[0].API)).GetSettings(t.Context(), &adminv1.GetSettingsRequest{})
			if got, want := stored.GetSettings().GetStrict(), flags == nil; err != nil || got != want {
				t.Errorf("with the flags %q, strict is %t (%v)", flags, got, err)
			}
			_, err = c.Nodes[0].Stop(t.Context())
			mustAll(t, err)
		}
	}
}

func TestLogEventsSurviveElectionsAndARollingRestart(t *testing.T) {
	c := up(t, t.TempDir(), "--nodes", "3", "--edges", "1")
	logs := logsv1.NewLogsClient(dialAPI(t, c.addresses.API))
	group, stream := new("orders"), new("first")
	_, err := logs.CreateLogGroup(t.Context(), &logsv1.CreateLogGroupRequest{LogGroupName: group})
	mustAll(t, err)
	_, err = logs.CreateLogStream(t.Context(), &logsv1.CreateLogStreamRequest{LogGroupName: group, LogStreamName: stream})
	mustAll(t, err)
	for i, node := range []string{"n1", "n2", "n3"} {
		event := &logsv1.InputLogEvent{Timestamp: new(time.Now().UnixMilli()), Message: &node}
		_, err = logs.PutLogEvents(t.Context(), &logsv1.PutLogEventsRequest{
			LogGroupName: group, LogStreamName: stream, LogEvents: []*logsv1.InputLogEvent{event},
		})
		mustAll(t, err)
		c.run(t, "kill", node)
		c.run(t, "restart", node)
		var found *logsv1.FilterLogEventsResponse
		poll.Until(t, "the cluster responds", func() bool {
			found, err = logs.FilterLogEvents(t.Context(), &logsv1.FilterLogEventsRequest{LogGroupName: group})
			return err == nil
		})
		if len(found.GetEvents()) != i+1 {
			t.Fatalf("after the restart of %s, the events are %v", node, found.GetEvents())
		}
	}
}

// The inner command adds the same fault and exits. The outer program must still run under the fault.
func TestIdenticalFaultsLastUntilTheLastCommandExits(t *testing.T) {
	check := func(t *testing.T, api string, flags ...string) {
		const add = `"$0" fault add "$@" calls apigateway status 503`
		const get = `curl -s -o /dev/null -w '%{http_code} ' -H 'Authorization: AWS4-HMAC-SHA256 ` +
			`Credential=test/20270101/us-west-2/apigateway/aws4_request, SignedHeaders=host, Signature=0' $POSTERN_API/restapis`
		t.Setenv("GET", get)
		t.Setenv("POSTERN_API", "http://"+api)
		inner := `eval "$GET"; ` + add + ` -- sh -c "$GET"; eval "$GET"`
		script := add + ` -- sh -c '` + inner + `' "$0" "$@" && eval "$GET"`
		if out, err := exec.Command("sh", append([]string{"-c", script, binary}, flags...)...).Output(); string(out) != "503 503 503 200 " {
			t.Errorf("got the statuses %q and the error %v", out, err)
		}
	}
	optional.Tool(t, "curl")
	t.Run("dev", func(t *testing.T) {
		var addresses setup.Addresses
		clusters.Serve(t, exec.Command(binary, "dev", "--ports", "auto", "--nodes", "1"), &addresses)
		check(t, addresses.API)
	})
	t.Run("cluster up", func(t *testing.T) {
		dir := t.TempDir()
		check(t, up(t, dir, "--nodes", "1", "--edges", "1").addresses.API, "--dir", dir)
	})
}

func TestInterruptedExperimentLeavesNothing(t *testing.T) {
	dir := t.TempDir()
	c := up(t, dir, "--nodes", "1", "--edges", "1", "--dns-profile", "instant")
	cmd := exec.Command(binary, "chaos", "run", "--dir", dir, "--fault", "api all slow 1ms", "--for", "10m")
	cmd.Dir = t.TempDir()
	mustAll(t, cmd.Start())
	conn := dialAPI(t, c.addresses.API)
	poll.Until(t, "the fault has begun", func() bool {
		faults, _ := adminv1.NewAdminClient(conn).ListDnsFaults(t.Context(), &adminv1.ListDnsFaultsRequest{})
		return len(faults.GetFaults()) > 0
	})
	mustAll(t, cmd.Process.Signal(os.Interrupt))
	// An interrupted run exits with 2.
	_ = cmd.Wait()
	apis, err1 := apigatewayv1.NewApiGatewayClient(conn).GetRestApis(t.Context(), &apigatewayv1.GetRestApisRequest{})
	vpcs, err2 := ec2v1.NewEC2Client(conn).DescribeVpcs(t.Context(), &ec2v1.DescribeVpcsRequest{})
	endpoints, err3 := ec2v1.NewEC2Client(conn).DescribeVpcEndpoints(t.Context(), &ec2v1.DescribeVpcEndpointsRequest{})
	buckets, err4 := s3v1.NewS3Client(conn).ListBuckets(t.Context(), &s3v1.ListBucketsRequest{})
	mustAll(t, err1, err2, err3, err4)
	if len(apis.GetItem())+len(endpoints.GetVpcEndpoints())+len(buckets.GetBuckets()) > 0 || len(vpcs.GetVpcs()) != 1 {
		t.Errorf("beside the default VPC, the account has %v, %v, %v and %v", apis, vpcs, endpoints, buckets)
	}
}

func TestResultsOfAnExperimentContainNoSecret(t *testing.T) {
	const experiment = `title: secrets
secrets: {team: {inline: hush-inline, given: unused, exported: {type: env, key: TOKEN}}}
extensions: [{name: postern, programs: [{name: beside, path: sh, arguments: [-c, "echo ${inline}; exec sleep 600"]}]}]
method:
- {type: action, name: print, provider: {type: process, path: sh, arguments: [-c, "echo '${given}'; touch failing; sleep 1"]}}
- {type: action, name: call, provider: {type: http, url: "http://127.0.0.1:1/${exported}", arguments: {key: "${given}"}}}
`
	dir, results := t.TempDir(), t.TempDir()
	mustAll(t, os.WriteFile(filepath.Join(dir, "e.yaml"), []byte(experiment), 0o600))
	cmd := exec.Command(binary, "chaos", "run", "e.yaml", "--nodes", "1", "--edges", "1", "--rate", "0", "--var", "given=hush a/b&c",
		"--out", filepath.Join(results, "run"), "--junit", filepath.Join(results, "junit.xml"),
		"--", "sh", "-c", `test ! -e failing || { echo "hush+é $TOKEN" >&2; exit 1; }`)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "TOKEN=hush+é")
	// The run fails, because the call does.
	output, _ := cmd.CombinedOutput()
	mustAll(t, os.WriteFile(filepath.Join(results, "output"), output, 0o600))
	if _, err := os.Stat(filepath.Join(results, "run", "report.html")); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	mustAll(t, filepath.WalkDir(results, func(path string, _ fs.DirEntry, err error) error {
		text, _ := os.ReadFile(path)
		if _, after, found := strings.Cut(string(text), "hush"); found {
			t.Errorf("%s contains hush%.40s", filepath.Base(path), after)
		}
		return err
	}))
}
