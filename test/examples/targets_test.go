package examples

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// Instances and application load balancers receive real traffic as targets, and `vpc why` predicts each outcome.
func TestTargetTypes(t *testing.T) {
	t.Parallel()
	curl := optional.Tool(t, "curl")
	a, _ := start(t)
	out := a.deploy("targets", "../test/examples/testdata/targets.yaml", nil)
	call := func(subnet string, args ...string) string {
		// A failed connection shows as the status 000.
		command := []string{"vpc", "exec", out["Vpc"], "--subnet", out[subnet], "--", curl, "-s", "-w", "[%{http_code}]"}
		got, _ := a.try(append(command, args...)...)
		return got
	}
	explain := func(subnet, url, want string) {
		t.Helper()
		if got, _ := a.try("vpc", "why", out["Vpc"], "--subnet", out[subnet], url); !strings.Contains(got, want) {
			t.Errorf("vpc why from %s to %s lacks %q:\n%s", subnet, url, want, got)
		}
	}
	const failed = "[000]"
	check := func(subnet, url, response, explanation string) {
		t.Helper()
		timeout := "60"
		if response == failed {
			timeout = "1"
		}
		if got := call(subnet, "-m", timeout, url); !strings.Contains(got, response) {
			t.Errorf("from %s to %s: got %q, want %q", subnet, url, got, response)
		}
		explain(subnet, url, explanation)
	}
	host, alb, nlb := "http://"+out["Address"], "http://"+out["Alb"], "http://"+out["Nlb"]
	check("Far", host, failed, "no program listens")
	check("Far", alb, "[502]", "no program listens")

	stop := a.serveAt(out["Host"])
	const reached = "response are known only"
	check("Far", host, "[200]", reached)
	check("Far", nlb+":81", "[200]", reached)
	// The client is in Far, and the name lists only the node in Near.
	check("Far", nlb, "for 10.44.2.", reached)
	check("Far", "http://10.44.2.99:81", failed, "no target in the zone us-west-2b")
	check("Outside", nlb+":81", failed, "no rule allows TCP 80 from 10.44.9.")
	check("Outside", nlb, failed, "no rule allows TCP 80 from 10.44.9.")

	client := ec2.NewFromConfig(a.config())
	_, err := client.CreateNetworkAclEntry(t.Context(), &ec2.CreateNetworkAclEntryInput{
		NetworkAclId: new(out["Acl"]),
		RuleNumber:   new(int32(1)),
		Protocol:     new("6"),
		RuleAction:   types.RuleActionDeny,
		Egress:       new(false),
		CidrBlock:    new("10.44.3.0/24"),
		PortRange:    &types.PortRange{From: new(int32(16000)), To: new(int32(47000))},
	})
	if err != nil {
		t.Fatal(err)
	}
	a.postern("wait", "--latest")
	for _, url := range []string{host, alb} {
		explain("Far", url, "of its connections time out")
		var got string
		poll.Until(t, "some requests to "+url+" have succeeded, and some have timed out", func() bool {
			got += call("Far", "-m", "1", "--parallel", "--parallel-immediate", url+"/[1-8]")
			return strings.Contains(got, "[200]") && strings.Contains(got, failed)
		})
	}
	if _, err := client.StopInstances(t.Context(), &ec2.StopInstancesInput{InstanceIds: []string{out["Host"]}}); err != nil {
		t.Fatal(err)
	}
	a.postern("wait", "--latest")
	check("Far", host, failed, "is not running")
	check("Far", alb, "[503]", "in the stopped state")
	stop()
	a.remove("targets")
}

// serveAt serves port 80 of an instance with a backend that returns the header X-Forwarded-For.
func (a *account) serveAt(instance string) (stop func()) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, "for ", r.Header.Get("X-Forwarded-For"))
	}))
	a.Cleanup(backend.Close)
	ports := "80:" + strings.TrimPrefix(backend.URL, "http://127.0.0.1:")
	cmd := exec.Command(a.binary, "vpc", "exec", instance, "--port", ports, "--", optional.Tool(a.T, "cat"))
	cmd.Env = a.environment()
	servers := func() int { return strings.Count(a.postern("vpc", "list"), " 80\n") }
	before := servers()
	input, err := cmd.StdinPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		a.Fatal(err)
	}
	poll.Until(a, "the instance serves port 80", func() bool { return servers() > before })
	a.postern("wait", "--latest")
	return func() {
		if err := errors.Join(input.Close(), cmd.Wait()); err != nil {
			a.Error(err)
		}
	}
}
