package fault

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
)

func TestBreakArguments(t *testing.T) {
	for given, want := range map[string]string{
		"fault add link n1 n2 cut --for 30s":                   "fault add --for 30s -- link n1 n2 cut",
		"fault add --for=30s -o json clock n1 jump -1h":        "fault add --for=30s -o json -- clock n1 jump -1h",
		"fault add -ojson disk n1 hang --dir d -- curl -s --x": "fault add -ojson --dir d -- disk n1 hang -- curl -s --x",
		"-o json fault add api a down -- true":                 "fault add -o json -- api a down -- true",
		"fault add disk --help":                                "fault add --help -- disk",
		"fault add disk n1 hang --for":                         "fault add --for -- disk n1 hang",
		"fault add --help":                                     "fault add --help --",
		"fault list -o json":                                   "fault list -o json",
		"policy add x -1h":                                     "policy add x -1h",
	} {
		if got := strings.Join(Arguments(strings.Fields(given)), " "); got != want {
			t.Errorf("%s: %s, want %s", given, got, want)
		}
	}
}

// An invalid fault is detected without a cluster.
func TestFaultUsage(t *testing.T) {
	for args, want := range map[string]string{
		"fault add link n1 n2 ctu --for 1s":       `"ctu": must be blackhole, corrupt, cut`,
		"fault add disk n1 hang --for 1s -- true": "--for: the fault already lasts",
		"fault add disk n1 hang --for -1s":        "--for",
		"fault add disk n1 hang --for 0s":         "--for 0s: must be a whole number of milliseconds, 1 or more",
		"fault add":                               "fault",
	} {
		var out, errs strings.Builder
		if code := cli.Run(t.Context(), &struct{ Fault Commands }{}, Arguments(strings.Fields(args)), &out, &errs); code != cli.ExitUsage || !strings.Contains(errs.String(), want) {
			t.Errorf("%s: exit code %d, %s%s", args, code, out.String(), errs.String())
		}
	}
}
