package chaos

import (
	"fmt"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestProgramFollowsTheSeparator(t *testing.T) {
	// A name with a variable need not be installed.
	for line, want := range map[string]string{
		"a.yaml":                        "file a.yaml, then;",
		"-- a.yaml":                     "file a.yaml, then;",
		"a.yaml -- ${p} -v":             "file a.yaml, then -- ${p} -v;",
		"--fault=f -- ${p}":             "file , then -- ${p};",
		"-- ${p} -v":                    "file , then -- ${p} -v;",
		"--fault=f a.yaml":              "file a.yaml, then;",
		"a.yaml --persistent -- ${p}":   "file a.yaml, then --persistent -- ${p};",
		"a.yaml curl":                   "a program after --",
		"a.yaml --persistent":           "need that program",
		"a.yaml --interval=1ms -- ${p}": "10ms to 1m",
		"a.yaml -- ./missing":           "cannot run",
	} {
		var c runCmd
		if _, err := kong.Must(&c).Parse(strings.Fields(line)); err != nil {
			t.Fatal(err)
		}
		err := c.separateProgram(strings.Fields(line))
		got := fmt.Sprintf("file %s, %s;", c.File, strings.Join(append([]string{"then"}, c.programFlags()...), " "))
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
