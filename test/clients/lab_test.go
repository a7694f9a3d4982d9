package clients

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/deploy/processes"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// patience is the timeout for one program. Even a loaded machine needs only a fraction of it.
const patience = 2 * time.Minute

// shellSecret is in the environment of the cluster, and must not reach its functions.
const shellSecret = "secret-of-the-shell"

var (
	// folder is the directory that contains the binary and the users' home directories. Every user can read it.
	folder string
	binary string
	labs   []*lab
)

func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() {
		fmt.Println("test/clients: real processes are not for -short")
		return
	}
	if code, done := alone(); done {
		os.Exit(code)
	}
	os.Exit(run(m))
}

func run(m *testing.M) (code int) {
	var err error
	if folder, err = os.MkdirTemp("", "postern-clients-"); err == nil {
		defer os.RemoveAll(folder)
		if err = os.Chmod(folder, 0o755); err == nil {
			err = prepare(context.Background())
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	for _, u := range users() {
		labs = append(labs, &lab{user: u, home: filepath.Join(folder, u.name)})
	}
	code = m.Run()
	for _, l := range labs {
		if err := l.stop(); err != nil {
			fmt.Fprintf(os.Stderr, "the cluster of %s ended badly: %v\n%s", l.user.name, err, l.output.String())
			code = max(code, 1)
		}
	}
	return code
}

// prepare copies the files that programs need to a directory that every user can read.
func prepare(ctx context.Context) (err error) {
	if binary, err = clusters.Build(ctx, folder); err != nil {
		return err
	}
	files := filepath.Join(folder, "files")
	if err := os.CopyFS(files, os.DirFS("testdata")); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", filepath.Join(files, "get", "get"), "./testdata/get").CombinedOutput(); err != nil {
		return fmt.Errorf("build the client: %w\n%s", err, out)
	}
	// Copy the parts of the AWS SDK for JavaScript that the tests use.
	installed := filepath.Join("..", "conformance", "clients", "node_modules")
	for _, name := range []string{"@aws-sdk/types", "@smithy", "tslib"} {
		if err := os.CopyFS(filepath.Join(files, "node_modules", name), os.DirFS(filepath.Join(installed, name))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// lab holds one user's home directory and a cluster with a private API.
type lab struct {
	user user
	home string

	once   sync.Once
	err    error
	dev    *clusters.Background
	output bytes.Buffer
	addr   local.Addresses

	vpc, host string
	// endpoint is the ID of the API's endpoint, and endpointName is its host name, which resolves everywhere.
	endpoint, endpointName string
	// client is the VPC address of the programs that this user starts in the VPC.
	client string
}

// each runs a test for every user.
func each(t *testing.T, test func(t *testing.T, l *lab)) {
	for _, l := range labs {
		t.Run(l.user.name, func(t *testing.T) {
			l.once.Do(func() { l.err = l.start(t.Context()) })
			if l.err != nil {
				t.Fatalf("set up the cluster: %v\n%s", l.err, l.output.String())
			}
			test(t, l)
		})
	}
}

// command returns a command of this user, whose environment is that of a new session.
func (l *lab) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = l.home
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + l.home, "USER=" + l.user.name, "TMPDIR=" + l.home, "LANG=C.UTF-8",
		"AWS_ENDPOINT_URL=http://" + l.addr.API, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_DEFAULT_REGION=us-west-2",
		"NODE_PATH=" + filepath.Join(l.files(), "node_modules"),
	}
	cmd.WaitDelay = 5 * time.Second
	l.user.run(cmd)
	return cmd
}

func (l *lab) start(ctx context.Context) error {
	if err := errors.Join(os.Mkdir(l.home, 0o700), l.user.own(l.home)); err != nil {
		return err
	}
	// The tests' functions have no roles or permissions.
	dev := l.command(context.WithoutCancel(ctx), binary, "dev", "--nodes", "1", "--edges", "2", "--dns-profile", "instant",
		"--ports", "auto", "--no-strict")
	dev.Env = append(dev.Env, "AWS_SESSION_TOKEN="+shellSecret, "GITHUB_TOKEN="+shellSecret)
	dev.Stdout, dev.Stderr = &l.output, &l.output
	var err error
	if l.dev, err = clusters.Launch(ctx, dev, l.home, &l.addr); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return l.deploy(ctx)
}

// deploy creates a private API that serves only the client's address in the VPC.
func (l *lab) deploy(ctx context.Context) error {
	node := &processes.Process{API: l.addr.API}
	api, err := tenant.New(ctx, &clusters.Cluster{Dir: l.addr.Data, Nodes: []*processes.Process{node}})
	if err != nil {
		return err
	}
	l.host = api.Name
	conn, err := node.Conn()
	if err != nil {
		return err
	}
	defer conn.Close()
	ec2 := ec2v1.NewEC2Client(conn)
	endpoints, err := ec2.DescribeVpcEndpoints(ctx, &ec2v1.DescribeVpcEndpointsRequest{VpcEndpointIds: []string{api.Endpoint}})
	if err != nil {
		return err
	}
	endpoint := endpoints.GetVpcEndpoints()[0]
	l.vpc, l.endpoint, l.endpointName = endpoint.GetVpcId(), api.Endpoint, endpoint.GetDnsEntrys()[0].GetDnsName()
	// The default security group admits only its own members, which excludes on-premises clients.
	if _, err := ec2.AuthorizeSecurityGroupIngress(ctx, &ec2v1.AuthorizeSecurityGroupIngressRequest{
		GroupId: endpoint.GetGroups()[0].GroupId, IpProtocol: proto.String("tcp"), FromPort: proto.Int32(443), ToPort: proto.Int32(443), CidrIp: proto.String("0.0.0.0/0"),
	}); err != nil {
		return err
	}
	client, err := adminv1.NewAdminClient(conn).EnsureClient(ctx, &adminv1.EnsureClientRequest{Vpc: l.vpc})
	if err != nil {
		return err
	}
	l.client = client.GetAddress()
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/*",`+
		`"Condition":{"IpAddress":{"aws:VpcSourceIp":"%s/32"}}}]}`, l.client)
	if err := l.call(ctx, "PATCH", "/restapis/"+api.API, map[string]any{
		"patchOperations": []any{map[string]string{"op": "replace", "path": "/policy", "value": policy}},
	}, nil); err != nil {
		return err
	}
	return l.call(ctx, "POST", "/restapis/"+api.API+"/deployments", map[string]any{"stageName": "test"}, nil)
}

// call sends a request to the control plane and waits until every place has applied the result.
func (l *lab) call(ctx context.Context, method, path string, in, out any) error {
	if _, err := tenant.AWS(ctx, http.DefaultClient, l.addr.API, method, path, in, out); err != nil {
		return err
	}
	if out, err := l.command(ctx, binary, "wait", "--latest", "--timeout", "30s").CombinedOutput(); err != nil {
		return fmt.Errorf("wait: %w\n%s", err, out)
	}
	return nil
}

func (l *lab) stop() error {
	if l.dev == nil {
		return nil
	}
	return l.dev.Stop()
}

// files returns the directory that contains the test data.
func (*lab) files() string { return filepath.Join(folder, "files") }

// url is the usual URL of the private API.
func (l *lab) url() string { return "https://" + l.host + "/test/" }

// result is the outcome of running a program.
type result struct {
	stdout, stderr string
	exit           int
}

// exec runs a program with `postern vpc exec`. The argument where contains the place and its flags.
func (l *lab) exec(t *testing.T, where []string, stdin string, program ...string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := l.command(ctx, binary, append(append([]string{"vpc", "exec"}, where...), append([]string{"--"}, program...)...)...)
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &errs
	_ = cmd.Run() // The exit code reports any failure.
	if ctx.Err() != nil {
		t.Fatalf("%s did not end\n%s%s", program[0], out.String(), errs.String())
	}
	return result{out.String(), errs.String(), cmd.ProcessState.ExitCode()}
}

// session is a program that keeps running while the test interacts with it.
type session struct {
	cmd  *exec.Cmd
	in   io.WriteCloser
	out  *bufio.Reader
	errs bytes.Buffer
}

// begin starts a program with `postern vpc exec`. The program is stopped when the test ends, if it is still running.
func (l *lab) begin(t *testing.T, where []string, program ...string) *session {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	s := &session{cmd: l.command(ctx, binary, append(append([]string{"vpc", "exec"}, where...), append([]string{"--"}, program...)...)...)}
	s.cmd.Stderr = &s.errs
	in, inErr := s.cmd.StdinPipe()
	out, outErr := s.cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, s.cmd.Start()); err != nil {
		t.Fatal(err)
	}
	s.in, s.out = in, bufio.NewReader(out)
	return s
}

// line returns the next line that the program prints.
func (s *session) line(t *testing.T) string {
	t.Helper()
	line, err := s.out.ReadString('\n')
	if err != nil {
		_ = s.cmd.Process.Kill()
		t.Fatalf("read a line from %v: %v\n%s%s", s.cmd.Args, errors.Join(err, s.cmd.Wait()), line, s.errs.String())
	}
	return strings.TrimSuffix(line, "\n")
}
