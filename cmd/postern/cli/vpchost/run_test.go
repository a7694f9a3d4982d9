package vpchost

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os/exec"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
)

func TestProgramThatCannotStartHasAShellsExitCode(t *testing.T) {
	for err, want := range map[error]cli.ExitCode{
		&exec.Error{Err: exec.ErrNotFound}:   127,
		&fs.PathError{Err: fs.ErrNotExist}:   127,
		&exec.Error{Err: fs.ErrPermission}:   126,
		&fs.PathError{Err: fs.ErrPermission}: 126,
		errors.New("no interception"):        cli.ExitCouldNot,
	} {
		if got := StartFailure(&cli.Globals{Stderr: io.Discard}, "p", err); got != want {
			t.Errorf("%v: got %d, want %d", err, got, want)
		}
	}
}

func TestNoProgramStartsAfterAnInterrupt(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()
	if err := new(Host).Run(ctx, &cli.Globals{}, []string{"p"}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
