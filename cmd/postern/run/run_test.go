package run

import (
	"io"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/fault"
)

func TestOnlyRunLosesItsProgram(t *testing.T) {
	for line, want := range map[string]string{
		"run a.yaml -- p -v":      "p -v",
		"-o json run -- p":        "p",
		"-ojson run -- p":         "p",
		"--output json run -- p":  "p",
		"--output=json run -- p":  "p",
		"run a.yaml":              "",
		"chaos run -- p":          "",
		"--config run check -- p": "",
		"--version":               "",
	} {
		var c Command
		rest := strings.Join(c.TakeProgram(strings.Fields(line)), " ")
		if got := strings.Join(c.program, " "); got != want || rest != strings.TrimSuffix(line, " -- "+want) {
			t.Errorf("%s: got the program %q and the rest %q", line, got, rest)
		}
	}
}

func TestMistakesThatNeedNoCluster(t *testing.T) {
	for line, want := range map[string]string{
		"a.yaml":                                      "name a program",
		"a.yaml,--dir=d,--,p":                         "nothing is deployed to a running cluster",
		"a.yaml,--api=http://h,--,p":                  "nothing is deployed to a running cluster",
		"--dir=d,--keep,--,p":                         "only to a temporary cluster",
		"--dir=d,--nodes=5,--,p":                      "only to a temporary cluster",
		"--dir=d,--strict,--,p":                       "only to a temporary cluster",
		"--dir=d,--existing=a,--,p":                   "only to a temporary cluster",
		"--min-hits=1,--,p":                           "--min-hits needs --fault",
		"--min-hits=-1,--fault=api a down,--,p":       "must be 0 or more",
		"--fault=api a down,--fault=api a reset,--,p": "would replace",
	} {
		var commands struct {
			Run Command `cmd:""`
		}
		var stderr strings.Builder
		code := cli.Run(t.Context(), &commands, commands.Run.TakeProgram(strings.Split("run,"+line, ",")), io.Discard, &stderr)
		if code != cli.ExitUsage || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: got %d and %q, want %q", line, code, stderr.String(), want)
		}
	}
}

func TestOnlyAFaultOfPosternNeedsAWholeCluster(t *testing.T) {
	for text, wantsOne := range map[string]bool{
		"api all down": true, "dns all down": true, "process orders kill": true, "process leader kill": false, "process az a kill": false,
	} {
		f, err := fault.Parse(text)
		s := session{Command: &Command{faults: []fault.Fault{f}}}
		if got := s.defaultCluster(); (got.Nodes == 1) != wantsOne || err != nil {
			t.Errorf("%s: got %v and %v", text, got, err)
		}
	}
}
