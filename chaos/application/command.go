package application

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// startCommand starts the user's command at the client's place. The function wait returns its result.
func (a *Application) startCommand(ctx context.Context, c experiment.Client, stdout io.Writer) (wait func() error, err error) {
	words := slices.Clone(a.cfg.Exec)
	addFlag := func(name string, values ...string) {
		if value := strings.Join(values, ","); value != "" {
			words = append(words, name, value)
		}
	}
	addFlag("--subnet", c.Subnet)
	addFlag("--security-group", c.SecurityGroups...)
	addFlag("--route", c.Routes...)
	addFlag("--client-cache", c.Cache)
	if a.activity.file != nil {
		addFlag("--activity-log", a.activity.file.Name())
	}
	words = slices.Concat(words, []string{c.From, "--"}, c.Command)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	var stderr tail
	cmd.Env = a.cfg.Environment
	cmd.Stdout = stdout
	cmd.Stderr = &stderr
	awaitExit, err := a.cfg.StartProgram(ctx, cmd)
	if err != nil {
		return nil, err
	}
	return func() error {
		if err := awaitExit(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
			return errors.New(strings.TrimSuffix(fmt.Sprintf("%s failed with %v: %s", c.Command[0], err, stderr.lastLine()), ": "))
		}
		return nil
	}, nil
}

// startProcess is the default of Config.StartProgram. The command already has the context.
func startProcess(_ context.Context, cmd *exec.Cmd) (wait func() error, err error) {
	return cmd.Wait, runner.StartChild(cmd)
}

// runCommand sends one request by running the user's command.
func (a *Application) runCommand(ctx context.Context, c experiment.Client) error {
	wait, err := a.startCommand(ctx, c, nil)
	if err != nil {
		return err
	}
	return wait()
}

// startPersistentCommand runs the user's command once, and takes each line of its output as the result of a request.
func (a *Application) startPersistentCommand(ctx context.Context, c experiment.Client) error {
	file, err := os.CreateTemp("", "postern-activity-")
	if err != nil {
		return err
	}
	a.activity.file = file
	output, stdout := io.Pipe()
	wait, err := a.startCommand(ctx, c, stdout)
	if err != nil {
		return err
	}
	a.running.Go(func() {
		exit := errors.New("the command has exited")
		if err := wait(); err != nil {
			exit = fmt.Errorf("%w: %w", exit, err)
		}
		stdout.CloseWithError(exit)
	})
	results := make(chan error)
	a.running.Go(func() {
		defer output.Close()
		for lines := bufio.NewScanner(output); ctx.Err() == nil; {
			var result error
			if lines.Scan() {
				result = resultOfLine(lines.Text())
			} else {
				result = lines.Err()
				sched.Sleep(ctx, c.Interval)
			}
			select {
			case results <- result:
			case <-ctx.Done():
			}
		}
	})
	a.running.Go(func() {
		for ctx.Err() == nil {
			finish := a.requests.begin()
			select {
			case result := <-results:
				finish(result)
			case <-time.After(c.Timeout):
				finish(fmt.Errorf("the command printed no line for %v; it may hang, or buffer its output", c.Timeout))
			case <-ctx.Done():
			}
		}
	})
	return nil
}

// resultOfLine returns nil if a line's first word is ok or a 2xx status.
func resultOfLine(line string) error {
	word, _, _ := strings.Cut(strings.TrimSpace(line), " ")
	if strings.EqualFold(word, "ok") || len(word) == 3 && word[0] == '2' && strings.Trim(word, "0123456789") == "" {
		return nil
	}
	return fmt.Errorf("the command printed %.200q, which begins with neither ok nor a 2xx status", line)
}

// adoptCommandURL chooses the request of the user's command that a survey follows first: the first URL among the
// arguments, or else the first request that the edges have seen from the client. Its other requests become calls.
func (a *Application) adoptCommandURL(ctx context.Context) error {
	c := &a.cfg.Client
	isURL := func(word string) bool {
		return strings.HasPrefix(word, "https://") || strings.HasPrefix(word, "http://")
	}
	if i := slices.IndexFunc(c.Command, isURL); c.URL == "" && i >= 0 {
		c.URL = c.Command[i]
	}
	routes, err := a.routesOfClient(ctx)
	if err != nil {
		return err
	}
	if c.URL == "" && len(routes) == 0 {
		return errors.New("the edges saw no request of the command; name the command's URL before --")
	}
	if c.URL == "" {
		c.URL = routes[0].example()
	}
	for _, r := range routes {
		if c.Method == "" && (len(routes) == 1 || r.matches(r.method, c.URL)) {
			c.Method = r.method
		}
	}
	return nil
}

// routesOfClient returns the requests that have succeeded at the edges, sorted by their URLs. If the edges have seen
// the client's address, it leaves out the requests of others.
func (a *Application) routesOfClient(ctx context.Context) ([]route, error) {
	c := a.cfg.Client
	question := &adminv1.ExplainConnectionRequest{
		Client:         c.From,
		Subnet:         c.Subnet,
		SecurityGroups: c.SecurityGroups,
		Routes:         c.Routes,
		Survey:         true,
	}
	response, err := a.explain(ctx, question)
	if err != nil {
		return nil, err
	}
	var all, own []route
	for _, r := range a.served.routes {
		all = append(all, r.route)
		if r.source == response.GetSurvey().GetClient().GetAddress() {
			own = append(own, r.route)
		}
	}
	if len(own) == 0 {
		own = all
	}
	slices.SortFunc(own, func(a, b route) int { return cmp.Or(cmp.Compare(a.url, b.url), cmp.Compare(a.method, b.method)) })
	return slices.Compact(own), nil
}

// tail is a writer that stores the end of what it receives.
type tail []byte

func (t *tail) Write(p []byte) (int, error) {
	const size = 300
	*t = append(*t, p...)
	*t = (*t)[max(len(*t)-size, 0):]
	return len(p), nil
}

func (t *tail) lastLine() string {
	text := strings.TrimSpace(string(*t))
	return text[strings.LastIndexByte(text, '\n')+1:]
}
