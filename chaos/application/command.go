package application

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/sched"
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
	if err := runner.StartChild(cmd); err != nil {
		return nil, err
	}
	return func() error {
		if err := cmd.Wait(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
			return errors.New(strings.TrimSuffix(fmt.Sprintf("%s ended with %v: %s", c.Command[0], err, stderr.lastLine()), ": "))
		}
		return nil
	}, nil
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
	a.running.Go(func() { stdout.CloseWithError(errors.Join(errors.New("the command has exited"), wait())) })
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

// adoptCommandURL finds out which request the user's command sends, from its arguments or else from the edges.
func (a *Application) adoptCommandURL() error {
	c := &a.cfg.Client
	routes := a.served.routes
	if c.Method == "" && len(routes) == 1 {
		c.Method = routes[0].method
	}
	if c.URL != "" {
		return nil
	}
	var urls []string
	for _, word := range c.Command {
		if strings.HasPrefix(word, "https://") || strings.HasPrefix(word, "http://") {
			urls = append(urls, word)
		}
	}
	if len(urls) != 1 {
		urls = nil
		for _, r := range routes {
			// Any value of a path parameter leads to the same method.
			urls = append(urls, regexp.MustCompile(`\{[^}]*\}`).ReplaceAllString(r.url, "1"))
		}
	}
	if len(urls) != 1 {
		return fmt.Errorf("the edges saw %d different URLs %q while the command ran; name the command's URL before --", len(urls), urls)
	}
	c.URL = urls[0]
	return nil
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
