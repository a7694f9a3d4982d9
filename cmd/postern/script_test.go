package main

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// TestMain lets the scripts run this binary as postern.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"postern": main, "test-client": beTestClient, "test-server": beTestServer})
}

// TestScripts runs the command-line tests of test/script. UPDATE_SCRIPTS=1
// rewrites the expected outputs in them, to be reviewed as a diff.
func TestScripts(t *testing.T) { runScripts(t, "../../test/script") }

func TestSlowScripts(t *testing.T) {
	if testing.Short() {
		t.Skip("these scripts take seconds of CPU time")
	}
	runScripts(t, "../../test/script/slow")
}

func runScripts(t *testing.T, dir string) {
	testscript.Run(t, testscript.Params{
		Dir:                 dir,
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
		UpdateScripts:       os.Getenv("UPDATE_SCRIPTS") != "",
	})
}
