package main

import (
	"flag"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/test/release"
)

// describe is set by `make release`.
var describe = flag.String("describe", "", "write the description of all commands to this file")

// TestReleasedCommands checks that every command, flag and environment variable of the
// releases works as it did.
func TestReleasedCommands(t *testing.T) {
	parser, err := cli.Parser(&commands{})
	if err != nil {
		t.Fatal(err)
	}
	current := release.Commands(parser.Model)
	if *describe != "" {
		if err := release.WriteCommands(*describe, current); err != nil {
			t.Fatal(err)
		}
		return
	}
	release.ForEach(t, "cmd/postern", "commands.jsonl", func(t *testing.T, file string) {
		released, err := release.ReadCommands(file)
		if err != nil {
			t.Fatal(err)
		}
		release.Check(t, release.File("cmd/postern", "accepted.txt"), release.CompareCommands(released, current))
	})
}
