package processes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/supervision"
	"github.com/posternhq/postern/internal/watchdog"
)

// Client sends commands to the supervisor of a cluster.
type Client struct {
	supervision.Client
	// Dir is the cluster's directory, and State is the content of its state file.
	Dir   string
	State *State

	connecting sync.Once
	transport  *watchdog.Transport
}

func newClient(dir string, state *State) *Client {
	c := &Client{Dir: dir, State: state}
	c.Caller = c
	return c
}

// commandTimeout is how long a responsive supervisor may take for a command, such as a restart of all processes.
const commandTimeout = 30 * time.Minute

// httpClient returns a client whose requests fail when the supervisor hangs.
func (c *Client) httpClient() *http.Client {
	c.connecting.Do(func() {
		c.transport = &watchdog.Transport{
			// The supervisor is on this machine, so no proxy is used.
			Base:  &http.Transport{DisableKeepAlives: true},
			Limit: commandTimeout,
			Describe: func(string) *watchdog.Server {
				return &watchdog.Server{
					Name: "the supervisor of the cluster in " + c.Dir,
					Fix: fmt.Sprintf("resume its process %d, or kill it and run `postern cluster down%s`",
						c.State.PID, DirFlag(c.Dir)),
				}
			},
		}
	})
	return &http.Client{Transport: c.transport}
}

// Find finds the supervisor of the cluster in a folder, or in the default folder if dir is
// empty. It returns an error if none runs.
func Find(dir string) (*Client, error) {
	dir, state, err := Load(dir)
	if err != nil {
		return nil, err
	}
	if inUse(dir) && state.Control != nil {
		return newClient(dir, state), nil
	}
	if left := orphanedMembers(dir, state); len(left) > 0 {
		return nil, fmt.Errorf("the supervisor of the cluster in %s has died, and %s still runs: `postern cluster down%s` stops it", dir, strings.Join(left, ", "), DirFlag(dir))
	}
	return nil, fmt.Errorf("the cluster in %s does not run: `postern cluster up%s` starts it", dir, DirFlag(dir))
}

// Load reads the state of the cluster in a folder, running or not, and returns the folder.
func Load(dir string) (string, *State, error) {
	if dir == "" {
		var err error
		if dir, err = DefaultDir(); err != nil {
			return "", nil, err
		}
	}
	state, err := readState(dir)
	if errors.Is(err, errNoCluster) {
		err = fmt.Errorf("there is no cluster in %s: `postern cluster up%s` starts one", dir, DirFlag(dir))
	}
	return dir, state, err
}

// DirFlag returns the flag that a command needs in order to find the cluster in dir.
func DirFlag(dir string) string {
	if usual, err := DefaultDir(); err == nil && usual == dir {
		return ""
	}
	return " --dir " + wording.ShellWord(dir)
}

// Call sends a command and decodes the answer. in and out may be nil. A refusal is a
// *ControlError.
func (c *Client) Call(ctx context.Context, method, path string, in, out any) error {
	return c.Follow(ctx, method, path, in, func(d *json.Decoder) error {
		if out == nil {
			return nil
		}
		return d.Decode(out)
	})
}

// Follow sends a command to the supervisor and calls read with a decoder for the response, which may be a
// stream of several JSON values.
func (c *Client) Follow(ctx context.Context, method, path string, in any, read func(*json.Decoder) error) error {
	var body io.Reader
	if in != nil {
		text, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(text)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.State.Control.Address+path, body)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+c.State.Control.Secret)
	if key := supervision.KeyOf(ctx); key != "" {
		req.Header.Set(supervision.KeyHeader, key)
	}
	resp, err := c.httpClient().Do(req)
	if hung, ok := errors.AsType[*watchdog.Error](err); ok {
		return hung
	}
	if err != nil {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return fmt.Errorf("the supervisor of the cluster in %s does not answer: %w: `postern cluster down%[3]s` stops the remaining processes, and `postern cluster up%[3]s` restarts the cluster with its data", c.Dir, err, DirFlag(c.Dir))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return refusalOf(resp)
	}
	return read(json.NewDecoder(resp.Body))
}

func refusalOf(resp *http.Response) error {
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxCommand))
	if err != nil {
		return err
	}
	var answer struct{ Error *ControlError }
	if json.Unmarshal(text, &answer) == nil && answer.Error != nil {
		return answer.Error
	}
	return fmt.Errorf("the supervisor answered %s: %s", resp.Status, bytes.TrimSpace(text))
}

// clusterStopTimeout is how long a supervisor may take to end its faults and stop its processes.
const clusterStopTimeout = 2 * time.Minute

// Down stops the cluster in a directory, including any processes that a dead supervisor left behind. It
// returns the directory, and reports whether there was anything to stop.
func Down(ctx context.Context, dir string) (folder string, ran bool, err error) {
	dir, state, err := Load(dir)
	if err != nil {
		return "", false, err
	}
	if inUse(dir) && state.Control != nil {
		client := newClient(dir, state)
		if err := client.Stop(ctx); err != nil {
			return dir, true, err
		}
		stuck := fmt.Errorf("its supervisor hangs: kill process %d, and run the command again", state.PID)
		ctx, cancel := context.WithTimeoutCause(ctx, clusterStopTimeout, stuck)
		defer cancel()
		return dir, true, awaitDirUnused(ctx, dir)
	}
	ran = len(orphanedMembers(dir, state)) > 0
	return dir, ran, killOrphans(ctx, dir, state)
}

// awaitDirUnused waits until no process uses the directory any more.
func awaitDirUnused(ctx context.Context, dir string) error {
	for inUse(dir) {
		if !sched.Sleep(ctx, pollInterval) {
			return fmt.Errorf("wait until the cluster has stopped: %w", context.Cause(ctx))
		}
	}
	return nil
}
