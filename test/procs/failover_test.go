package procs_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/miekg/dns"

	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
	"github.com/posternhq/postern/test/clusters"
)

// checkKinds holds the first labels of the failover records in testdata/failover.yaml.
var checkKinds = []string{"private", "public", "alarm", "calculated"}

// TestFailover checks that every kind of health check moves its records: under an outage, in a cluster that was restored
// from a backup, and without any node.
func TestFailover(t *testing.T) {
	args := []string{"--edges", "1", "--dns-speed", "120", "--strict"}
	old := up(t, filepath.Join(t.TempDir(), "old"), args...)
	old.deployFailover(t)
	old.awaitObservations(t)
	old.awaitFailedOver(t, "after the deployment")
	old.fault(t, "zone", "us-west-2a", "down")
	old.awaitFailedOver(t, "without the endpoint's zone", "private", "alarm")
	if r, err := clusters.Run(within(t, patience), binary, "fault", "clear", "--dir", old.dir); err != nil || r.Exit != 0 {
		t.Fatalf("fault clear: %v, %+v", err, r)
	}

	dir, version := old.moveByBackup(t)
	c := up(t, dir, args...)
	c.wait(t, version)
	conn, err := c.Nodes[0].Conn()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	alarms, err := cloudwatchv1.NewCloudWatchClient(conn).DescribeAlarms(t.Context(), &cloudwatchv1.DescribeAlarmsRequest{})
	if len(alarms.GetMetricAlarms()) != 1 {
		t.Errorf("the restored alarms are %v, %v; want one alarm", alarms, err)
	}
	c.awaitObservations(t)
	c.awaitFailedOver(t, "after the restore")

	for _, member := range []string{"n1", "n2", "n3", "edge1"} {
		c.run(t, "kill", member)
	}
	c.awaitFailedOver(t, "without nodes and edges", checkKinds...)
	c.run(t, "restart", "edge1")
	c.awaitFailedOver(t, "with an edge, but still without nodes")
}

var failoverUser = credentials.NewStaticCredentialsProvider("test", "test", "")

func (c supervised) deployFailover(t *testing.T) {
	t.Helper()
	template, err := os.ReadFile("testdata/failover.yaml")
	if err != nil {
		t.Fatal(err)
	}
	stacks := cloudformation.New(cloudformation.Options{
		BaseEndpoint: new("http://" + c.addresses.API),
		Region:       "us-west-2",
		Credentials:  failoverUser,
	})
	input := &cloudformation.CreateStackInput{StackName: new("shop"), TemplateBody: new(string(template))}
	if _, err := stacks.CreateStack(t.Context(), input); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the stack's creation", func() error {
		log, err := stacks.DescribeStackEvents(t.Context(), &cloudformation.DescribeStackEventsInput{StackName: input.StackName})
		if err != nil {
			return err
		}
		for _, e := range slices.Backward(log.StackEvents) {
			if e.ResourceStatus == "CREATE_FAILED" {
				t.Fatalf("creating %s failed: %s", *e.LogicalResourceId, *e.ResourceStatusReason)
			}
			if e.ResourceStatus == "CREATE_COMPLETE" && *e.LogicalResourceId == *input.StackName {
				return nil
			}
		}
		return errors.New("the stack is not complete")
	})
}

// awaitObservations waits until each check has succeeded from one place. The private API's policy denies two of the
// source's three interfaces.
func (c supervised) awaitObservations(t *testing.T) {
	t.Helper()
	client := route53.New(route53.Options{BaseEndpoint: new("http://" + c.addresses.API), Region: "us-west-2", Credentials: failoverUser})
	list, err := client.ListHealthChecks(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the checks' observations", func() error {
		var statuses []string
		for _, check := range list.HealthChecks {
			if check.HealthCheckConfig.Type == "CALCULATED" {
				continue
			}
			status, err := client.GetHealthCheckStatus(t.Context(), &route53.GetHealthCheckStatusInput{HealthCheckId: check.Id})
			if err != nil {
				return err
			}
			for _, o := range status.HealthCheckObservations {
				statuses = append(statuses, *o.StatusReport.Status)
			}
		}
		if all := fmt.Sprint(statuses); strings.Count(all, "Success") != 3 || strings.Count(all, "403") != 2 {
			return fmt.Errorf("got %q, want three successes and two denials", statuses)
		}
		return nil
	})
}

// awaitFailedOver waits until the secondary records answer for exactly the given kinds of checks.
func (c supervised) awaitFailedOver(t *testing.T, when string, kinds ...string) {
	t.Helper()
	eventually(t, "the records "+when, func() error {
		for _, kind := range checkKinds {
			want := "primary"
			if slices.Contains(kinds, kind) {
				want = "secondary"
			}
			response, err := dns.Exchange(new(dns.Msg).SetQuestion(kind+".shop.example.", dns.TypeTXT), c.addresses.DNS)
			if err != nil {
				return err
			}
			if got := fmt.Sprint(response.Answer); !strings.Contains(got, want) {
				return fmt.Errorf("the answer for the %s check is %s, want the %s record", kind, got, want)
			}
		}
		return nil
	})
}
