package vpc

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestPrintAnswer(t *testing.T) {
	answer := &adminv1.ExplainConnectionResponse{CapturedApis: []string{"a1", "b2"}, Paths: []*adminv1.ConnectionPath{{Source: "10.1.1.4", Address: "10.2.1.4", Hops: []*adminv1.Hop{
		{Kind: "route", Subject: "rtb-1", Passes: true, Detail: "10.2.0.0/16 → pcx-1"},
		{Kind: "egress rules", Subject: "sg-1", Passes: true, Ignored: true, Detail: "no rule"},
		{Kind: "ingress rules", Subject: "sg-2", Detail: "no rule allows TCP 443 from 10.1.1.4"},
	}}}}
	var out bytes.Buffer
	if printAnswer(&cli.Globals{Stdout: &out}, answer) == nil {
		t.Error("a stopped connection is reached")
	}
	for i, want := range [][]string{
		{"10.1.1.4 → 10.2.1.4: not reached"}, {"passes", "rtb-1"}, {"ignored", "sg-1"}, {"STOPS", "sg-2", "no rule allows TCP 443 from 10.1.1.4"}, {"public APIs", "a1, b2"},
	} {
		line := strings.Split(out.String(), "\n")[i]
		for _, part := range want {
			if !strings.Contains(line, part) {
				t.Errorf("line %q lacks %q", line, part)
			}
		}
	}
	out.Reset()
	answer.Paths[0].Reached = true
	answer.Verdict = adminv1.Verdict_VERDICT_REACHED
	if printAnswer(&cli.Globals{Stdout: &out, Output: "json"}, answer) != nil {
		t.Error("an open connection is not reached")
	}
	var shown struct {
		Paths []struct {
			Reached bool
			Hops    []struct{ Subject string }
		}
		Captured []string `json:"captured_apis"`
	}
	if err := json.Unmarshal(out.Bytes(), &shown); err != nil || !shown.Paths[0].Reached || shown.Paths[0].Hops[2].Subject != "sg-2" || len(shown.Captured) != 2 {
		t.Errorf("JSON %s: %v", out.String(), err)
	}
}

func TestExitCodeFollowsTheVerdict(t *testing.T) {
	for verdict, want := range map[adminv1.Verdict]error{
		adminv1.Verdict_VERDICT_REACHED:   nil,
		adminv1.Verdict_VERDICT_UNCHECKED: nil,
		adminv1.Verdict_VERDICT_PARTIAL:   cli.ExitCouldNot,
		adminv1.Verdict_VERDICT_STOPPED:   cli.ExitCouldNot,
		adminv1.Verdict_VERDICT_UNKNOWN:   cli.ExitUnknown,
	} {
		var out bytes.Buffer
		answer := &adminv1.ExplainConnectionResponse{Verdict: verdict, Summary: "The summary.", Paths: []*adminv1.ConnectionPath{{Reached: true}}}
		if got := printAnswer(&cli.Globals{Stdout: &out}, answer); !errors.Is(got, want) {
			t.Errorf("%v: got %v, want %v", verdict, got, want)
		}
		if !strings.HasSuffix(out.String(), "\nThe summary.\n") {
			t.Errorf("%v: got %q, want the summary as the last line", verdict, out.String())
		}
	}
}

func TestEqualPathsAreMerged(t *testing.T) {
	answer := &adminv1.ExplainConnectionResponse{}
	for _, address := range []string{"a", "b", "c"} {
		hops := []*adminv1.Hop{{Kind: "ingress rules", Subject: "sg-" + address, Passes: address != "b"}}
		if address == "c" {
			hops = append(hops, &adminv1.Hop{Kind: "network ACLs", Passes: true})
		}
		answer.Paths = append(answer.Paths, &adminv1.ConnectionPath{Source: "s", Address: address, Reached: address != "b", Hops: hops})
	}
	var out bytes.Buffer
	printExplanation(&cli.Globals{Stdout: &out}, answer)
	want := "s → a, c: reached; the hops are those to a passes ingress rules sg-a s → b: not reached STOPS ingress rules sg-b"
	if got := strings.Join(strings.Fields(out.String()), " "); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
