package fis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/chaos/experiment"
)

const template = `{
  "description": "A zone is lost while a volume hangs",
  "targets": {
    "Instances": {"resourceType": "aws:ec2:instance", "resourceTags": {"app": "shop"}, "selectionMode": "ALL",
      "filters": [{"path": "Placement.AvailabilityZone", "values": ["us-east-1b"]}]},
    "Volumes": {"resourceType": "aws:ec2:ebs-volume", "selectionMode": "COUNT(1)"}
  },
  "actions": {
    "stop": {"actionId": "aws:ec2:stop-instances", "parameters": {"startInstancesAfterDuration": "PT1M30S"}, "targets": {"Instances": "Instances"}, "startAfter": ["wait"]},
    "wait": {"actionId": "aws:fis:wait", "parameters": {"duration": "PT20S"}},
    "volume": {"actionId": "aws:ebs:pause-volume-io", "parameters": {"duration": "PT30S"}, "targets": {"Volumes": "Volumes"}},
    "lag": {"actionId": "aws:ssm:send-command", "startAfter": ["volume"], "targets": {"Instances": "Instances"}, "parameters": {"duration": "PT1M",
      "documentArn": "arn:aws:ssm:us-east-1::document/AWSFIS-Run-Network-Latency", "documentParameters": "{\"DelayMilliseconds\": \"350\", \"DurationSeconds\": \"45\"}"}},
    "stress": {"actionId": "aws:ssm:send-command", "parameters": {"documentArn": "arn:aws:ssm:us-east-1::document/AWSFIS-Run-CPU-Stress"}}
  },
  "stopConditions": [{"source": "aws:cloudwatch:alarm", "value": "arn:aws:cloudwatch:us-east-1:111122223333:alarm:errors"}],
  "roleArn": "arn:aws:iam::111122223333:role/fis"
}`

func TestImport(t *testing.T) {
	text, left, err := Import([]byte(template), map[string]string{"Volumes": "leader", "Instances": "az b"})
	if err != nil {
		t.Fatal(err)
	}
	e, mistakes := experiment.Parse(text)
	if len(mistakes) > 0 {
		t.Fatalf("%v in\n%s", mistakes, text)
	}
	want := []struct {
		name, fault   string
		before, after float64
		lasts         time.Duration
	}{
		{"wait", "", 0, 0, 0},
		{"volume", "disk leader hang", 0, 0, 30 * time.Second},
		{"stop", "process az b kill", 20, 0, 90 * time.Second},
		{"lag", "links az b all delay 350ms", 10, 80, 45 * time.Second},
	}
	if len(e.Method) != len(want) {
		t.Fatalf("imported experiment:\n%s\nwant %d steps", text, len(want))
	}
	for i, w := range want {
		a := e.Method[i]
		after, _ := a.After.(float64)
		if p := a.Provider.Postern; a.Name != w.name || a.Dry != (w.fault == "") || !a.Dry && p.Fault.String() != w.fault || a.Before != w.before || after != w.after || p.For != w.lasts {
			t.Errorf("step %d is %s, %q for %v, pauses %v and %v", i, a.Name, p.Fault, p.For, a.Before, a.After)
		}
	}
	named := []Omission{
		{14, "action stress", "left out, because aws:ssm:send-command AWSFIS-Run-CPU-Stress has no equivalent among Postern's outages"},
		{16, "stop condition", left[len(left)-1].Reason},
	}
	if diff := cmp.Diff(named, left); diff != "" {
		t.Errorf("the result differs from the expected value:\n%s", diff)
	}
}

func TestSeveralMembers(t *testing.T) {
	text, _, err := Import([]byte(template), map[string]string{"Instances": "n2,edge1"})
	if err != nil {
		t.Fatal(err)
	}
	e, mistakes := experiment.Parse(text)
	if len(mistakes) > 0 || e.Method[1].Provider.Postern.Fault.String() != "process n2,edge1 kill" {
		t.Errorf("%v in\n%s", mistakes, text)
	}
}

func TestOutages(t *testing.T) {
	const (
		instances = `"resourceArns": ["arn:aws:ec2:us-west-2:111122223333:instance/i-1", "arn:aws:ec2:us-west-2:111122223333:instance/i-2"]`
		function  = `"resourceArns": ["arn:aws:lambda:us-west-2:111122223333:function:orders:live"]`
		zones     = `"filters": [{"path": "AvailabilityZone", "values": ["us-west-2a", "us-west-2b"]}]`
		tags      = `"resourceTags": {"app": "shop"}`
	)
	for _, test := range []struct {
		action, parameters, target, mapped string
		// want lists the faults. It is a part of the error if the import fails.
		want string
	}{
		{action: "ec2:stop-instances", target: instances, want: "target i-1 down; target i-2 down"},
		{action: "ec2:stop-instances", target: instances + `, "selectionMode": "PERCENT(50)"`, want: "target i-1 down"},
		{action: "ec2:stop-instances", target: tags, want: "--target t=ID,ID"},
		{action: "ec2:stop-instances", target: tags, mapped: "10.0.1.5,i-3", want: "target 10.0.1.5 down; target i-3 down"},
		{action: "network:disrupt-connectivity", parameters: `"scope": "all"`, target: zones, want: "zone us-west-2a down; zone us-west-2b down"},
		{action: "network:disrupt-connectivity", parameters: `"scope": "s3"`, target: zones, want: `the scope "s3" has no equivalent`},
		{action: "network:disrupt-connectivity", parameters: `"scope": "all"`, target: tags, want: "--target t=ZONE"},
		{action: "network:disrupt-vpc-endpoint", target: tags, mapped: "vpce-1", want: "endpoint vpce-1 down"},
		{
			action: "lambda:invocation-add-delay", parameters: `"startupDelayMilliseconds": "350", "invocationPercentage": "25"`,
			target: function, want: "function orders slow 350ms 25%",
		},
		{action: "lambda:invocation-http-integration-response", parameters: `"statusCode": "429"`, target: function, want: "function orders status 429"},
		{
			action:     "fis:inject-api-throttle-error",
			parameters: `"service": "ec2", "operations": "CreateVpc, DeleteVpc", "percentage": "30"`,
			target:     tags, want: "calls ec2:CreateVpc throttle 30%; calls ec2:DeleteVpc throttle 30%",
		},
		{action: "fis:inject-api-internal-error", parameters: `"service": "ec2"`, target: tags, want: "calls ec2 status 500"},
		{action: "fis:inject-api-unavailable-error", parameters: `"service": "ec2"`, target: tags, want: "calls ec2 status 503"},
		{action: "rds:failover-db-cluster", target: tags, want: "aws:rds:failover-db-cluster has no equivalent"},
		{action: "rds:failover-db-cluster", target: tags, mapped: "leader", want: "process leader kill"},
	} {
		template := fmt.Sprintf(`{"targets": {"t": {%s}}, "actions": {"a": {"actionId": "aws:%s", "parameters": {%s}, "targets": {"T": "t"}}}}`,
			test.target, test.action, test.parameters)
		text, _, err := Import([]byte(template), map[string]string{"t": test.mapped})
		if err != nil {
			if !strings.Contains(err.Error(), test.want) {
				t.Errorf("Import(%s) fails with %q, want %q", template, err, test.want)
			}
			continue
		}
		e, mistakes := experiment.Parse(text)
		if len(mistakes) > 0 {
			t.Fatalf("the imported experiment has the mistakes %v:\n%s", mistakes, text)
		}
		var faults []string
		for _, step := range e.Method {
			faults = append(faults, step.Provider.Postern.Fault.String())
		}
		if got := strings.Join(faults, "; "); got != test.want {
			t.Errorf("Import(%s) has the faults %q, want %q", template, got, test.want)
		}
	}
}

// Actions spell their parameters in several ways. Unused parameters are reported.
func TestParameters(t *testing.T) {
	text, left, err := Import([]byte(`{"targets": {"t": {}}, "actions": {"lag": {"actionId": "aws:ecs:task-network-latency", "targets": {"Tasks": "t"},
		"parameters": {"duration": "PT2M", "delayMilliseconds": "350", "jitterMilliseconds": "10", "useEcsFaultInjectionEndpoints": "true"}}}}`),
		map[string]string{"t": "follower"})
	if err != nil || !strings.Contains(string(text), `fault: "links follower all delay 350ms", for: 2m0s`) {
		t.Errorf("%v in\n%s", err, text)
	}
	if len(left) != 1 || left[0].Reason != "without jitterMilliseconds, useEcsFaultInjectionEndpoints" {
		t.Errorf("left %+v", left)
	}
}

func TestOnlyWait(t *testing.T) {
	text, left, err := Import([]byte(`{"actions": {"quiet": {"actionId": "aws:fis:wait", "parameters": {"duration": "PT1M"}}}}`), nil)
	if err != nil || len(left) > 0 {
		t.Fatalf("the import left out %v with the error %v, want neither", left, err)
	}
	e, mistakes := experiment.Parse(text)
	if len(mistakes) > 0 || len(e.Method) != 1 || !e.Method[0].Dry || e.Method[0].After != 60.0 {
		t.Errorf("%v in\n%s", mistakes, text)
	}
}

func TestErrors(t *testing.T) {
	for text, want := range map[string]string{
		`{"title": "x"}`: "it has no actions",
		`{"actions": {"w": {"actionId": "aws:fis:wait"}, "slow": {"actionId": "aws:lambda:invocation-add-delay"}}}`:                     "action slow: left out, because it names no target",
		`{"actions": {"a": {"actionId": "aws:fis:wait", "startAfter": ["b"]}, "b": {"actionId": "aws:fis:wait", "startAfter": ["a"]}}}`: "wait for each other",
		`{"actions": {"a": {"actionId": "aws:fis:wait", "startAfter": ["x"]}}}`:                                                         `there is no action "x"`,
	} {
		if _, _, err := Import([]byte(text), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Import(%s) = %v, want an error containing %q", text, err, want)
		}
	}
}
