package application_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/userprogram"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

// fakeHost calls a function instead of a program. The variable ACTIVITY names the log of its activity.
type fakeHost struct {
	place   userprogram.Place
	program func(context.Context, *exec.Cmd) error
}

func (h fakeHost) Environment() []string { return []string{"ACTIVITY=" + h.place.ActivityLog} }
func (fakeHost) Close()                  {}

func (h fakeHost) Start(ctx context.Context, cmd *exec.Cmd) (func() error, error) {
	return func() error { return h.program(ctx, cmd) }, nil
}

// useProgram replaces the built-in client with a function that acts as the user's command. The command names no URL.
func useProgram(c *cluster, program func(context.Context, *exec.Cmd) error) {
	c.Config.Client = experiment.Client{From: "shop", Command: []string{"client"}}
	c.Config.Enter = func(_ context.Context, place userprogram.Place) (userprogram.Host, error) {
		return fakeHost{place, program}, nil
	}
}

func eachRequestRuns(succeeds func(*cluster) bool) func(*cluster) {
	return func(c *cluster) {
		useProgram(c, func(_ context.Context, cmd *exec.Cmd) error {
			time.Sleep(7 * time.Millisecond)
			if succeeds(c) {
				return nil
			}
			fmt.Fprintln(cmd.Stderr, "connecting\nthe request failed")
			return errors.New("exit status 1")
		})
	}
}

// persistentProgram prints a line for each request, and logs its activity as `postern vpc exec` does.
type persistentProgram struct{ resolvesOnce, exitsOnFailure bool }

func (p persistentProgram) plant(c *cluster) {
	useProgram(c, func(ctx context.Context, cmd *exec.Cmd) error {
		file, err := os.OpenFile(strings.TrimPrefix(cmd.Env[0], "ACTIVITY="), os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			return err
		}
		defer file.Close()
		log := json.NewEncoder(file)
		address := c.Resolve()
		for err == nil && sched.Sleep(ctx, 257*time.Millisecond) {
			if !p.resolvesOnce {
				address = c.Resolve()
				err = log.Encode(vpcclient.Activity{Lookup: "shop.internal"})
			}
			err = errors.Join(err, log.Encode(vpcclient.Activity{Connect: address}))
			switch {
			case !c.Call(address).IsError():
				fmt.Fprintln(cmd.Stdout, "200")
			case p.exitsOnFailure:
				return errors.New("exit status 1")
			default:
				fmt.Fprintln(cmd.Stdout, "timeout")
			}
		}
		return err
	})
	c.Config.Client.Persistent = true
}

func TestVerdictOnTheUsersProgram(t *testing.T) {
	call := func(c *cluster) bool { return !c.Call(c.Resolve()).IsError() }
	for name, test := range map[string]verdictCase{
		"reports errors": {plant: eachRequestRuns(call), want: evidence.Observed},
		"ignores errors": {
			plant: eachRequestRuns(func(c *cluster) bool {
				call(c)
				return true
			}),
			want:  evidence.Missing,
			cause: "a command must fail on a timeout and on an error status",
		},
		"falls back without DNS": {
			plant: func(c *cluster) {
				c.API.Detection = 0
				eachRequestRuns(func(c *cluster) bool { return call(c) || !c.Call(c.API.Sites[1].Address).IsError() })(c)
			},
			want: evidence.Observed,
		},
		"resolves again": {plant: persistentProgram{}.plant, want: evidence.Observed},
		"resolves once": {
			plant: persistentProgram{resolvesOnce: true}.plant,
			want:  evidence.Failed,
			cause: "the client does not resolve the name again",
		},
		"exits": {
			plant: persistentProgram{exitsOnFailure: true}.plant,
			want:  evidence.Failed,
			cause: "the command has exited: client failed with exit status 1",
		},
	} {
		t.Run(name, test.run)
	}
}
