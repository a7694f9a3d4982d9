package role

import (
	"context"
	"io"
	"testing"

	"github.com/posternhq/postern/cmd/postern/admin"
	"github.com/posternhq/postern/cmd/postern/cli"
)

// commands holds the role commands, and the commands that tests use to query the roles.
type commands struct {
	Dev    Dev    `longrunning:""`
	Server Server `longrunning:""`
	Edge   Edge   `longrunning:""`
	DNS    struct {
		Serve DNS `cmd:"" longrunning:"" default:"withargs"`
	}
	Admin  admin.Commands
	Status admin.Status
	Wait   admin.Wait
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) cli.ExitCode {
	return cli.Run(ctx, &commands{}, args, stdout, stderr)
}

// parse parses arguments as run does, without running anything.
func parse(t *testing.T, args ...string) (*commands, error) {
	t.Helper()
	c := &commands{}
	parser, err := cli.Parser(c)
	if err != nil {
		t.Fatal(err)
	}
	_, err = parser.Parse(args)
	return c, err
}
