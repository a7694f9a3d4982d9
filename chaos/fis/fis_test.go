package fis

import (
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
    "lag": {"actionId": "aws:ssm:send-command", "startAfter": ["volume"], "parameters": {"duration": "PT1M",
      "documentArn": "arn:aws:ssm:us-east-1::document/AWSFIS-Run-Network-Latency", "documentParameters": "{\"DelayMilliseconds\": \"350\", \"DurationSeconds\": \"45\"}"}},
    "stress": {"actionId": "aws:ssm:send-command", "parameters": {"documentArn": "arn:aws:ssm:us-east-1::document/AWSFIS-Run-CPU-Stress"}}
  },
  "stopConditions": [{"source": "aws:cloudwatch:alarm", "value": "arn:aws:cloudwatch:us-east-1:111122223333:alarm:errors"}],
  "roleArn": "arn:aws:iam::111122223333:role/fis"
}`

func TestImport(t *testing.T) {
	text, left, err := Import([]byte(template), map[string]string{"Volumes": "leader"})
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
		{"lag", "links follower all delay 350ms", 10, 80, 45 * time.Second},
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
		{4, "target Instances", `ALL became "az b", whatever its resourceTags; choose others by --target Instances=MEMBERS`},
		{14, "action stress", "left out, because aws:ssm:send-command AWSFIS-Run-CPU-Stress has no counterpart in a Postern cluster"},
		{16, "stop condition", left[len(left)-1].Reason},
	}
	if diff := cmp.Diff(named, left); diff != "" {
		t.Error(diff)
	}
}

func TestSeveralMembers(t *testing.T) {
	text, _, err := Import([]byte(template), map[string]string{"Instances": "n2,edge1"})
	if err != nil {
		t.Fatal(err)
	}
	e, mistakes := experiment.Parse(text)
	if len(mistakes) > 0 || e.Method[2].Provider.Postern.Fault.String() != "process n2,edge1 kill" {
		t.Errorf("%v in\n%s", mistakes, text)
	}
}

// A cluster has three nodes, and a target can select one, two or all of them.
func TestSelection(t *testing.T) {
	for target, want := range map[string]string{
		`"selectionMode": "ALL", "resourceTags": {"app": "shop"}`: "nodes",
		`"selectionMode": "ALL", "resourceArns": ["arn:a"]`:       "follower",
		`"selectionMode": "COUNT(1)"`:                             "follower",
		`"selectionMode": "COUNT(2)"`:                             "followers",
		`"selectionMode": "COUNT(9)"`:                             "nodes",
		`"selectionMode": "PERCENT(25)"`:                          "follower",
		`"selectionMode": "PERCENT(67)"`:                          "followers",
		`"selectionMode": "PERCENT(100)"`:                         "nodes",
	} {
		text, left, err := Import([]byte(`{"targets": {"t": {`+target+`}}, "actions": {"a": {"actionId": "aws:ec2:stop-instances", "targets": {"Instances": "t"}}}}`), nil)
		if err != nil || !strings.Contains(string(text), `fault: "process `+want+` kill"}`) || len(left) != 1 || !strings.Contains(left[0].Reason, `became "`+want+`"`) {
			t.Errorf("%s: %v, %v in\n%s", target, err, left, text)
		}
	}
}

// Actions spell their parameters in several ways. Unused parameters are reported.
func TestParameters(t *testing.T) {
	text, left, err := Import([]byte(`{"actions": {"lag": {"actionId": "aws:ecs:task-network-latency",
		"parameters": {"duration": "PT2M", "delayMilliseconds": "350", "jitterMilliseconds": "10", "useEcsFaultInjectionEndpoints": "true"}}}}`), nil)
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
		t.Fatal(left, err)
	}
	e, mistakes := experiment.Parse(text)
	if len(mistakes) > 0 || len(e.Method) != 1 || !e.Method[0].Dry || e.Method[0].After != 60.0 {
		t.Errorf("%v in\n%s", mistakes, text)
	}
}

func TestErrors(t *testing.T) {
	for text, want := range map[string]string{
		`{"title": "x"}`: "it has no actions",
		`{"actions": {"w": {"actionId": "aws:fis:wait"}, "slow": {"actionId": "aws:lambda:invocation-add-delay"}}}`:                     "no action of the template has an equivalent in a Postern cluster: aws:lambda:invocation-add-delay",
		`{"actions": {"a": {"actionId": "aws:fis:wait", "startAfter": ["b"]}, "b": {"actionId": "aws:fis:wait", "startAfter": ["a"]}}}`: "wait for each other",
		`{"actions": {"a": {"actionId": "aws:fis:wait", "startAfter": ["x"]}}}`:                                                         `there is no action "x"`,
	} {
		if _, _, err := Import([]byte(text), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Import(%s) = %v, want an error containing %q", text, err, want)
		}
	}
}
