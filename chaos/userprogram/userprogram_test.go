package userprogram

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/childprocess"
)

var lines = []struct {
	text      string
	isSuccess bool
	took      string
}{
	{"ok", true, ""},
	{"OK 3ms\r", true, "3ms"},
	{"\ufeffok\t1.5 s", true, "1.5s"},
	{"200 GET 12.5ms 9s", true, "12.5ms"},
	{"ok 12 ms", true, "12ms"},
	{"ok 12", true, ""},
	{"ok 0", true, ""},
	{"ok -3ms", true, ""},
	{"204", true, ""},
	{"503 1s", false, "1s"},
	{"2xx", false, ""},
	{"okay", false, ""},
	{"2026 error", false, ""},
	{"", false, ""},
}

func TestLines(t *testing.T) {
	for _, want := range lines {
		got := parseLine(want.text)
		took := ""
		if got.Took != nil {
			took = got.Took.String()
		}
		if (got.Err == nil) != want.isSuccess || took != want.took {
			t.Errorf("got %v after %q, want %+v", got.Err, took, want)
		}
	}
}

func FuzzOutput(f *testing.F) {
	for _, line := range lines {
		f.Add(line.text, "\n"+strings.Repeat("x", 5000)+"\nok")
	}
	f.Fuzz(func(t *testing.T, first, second string) {
		results := 0
		w := &resultWriter{report: func(Result) { results++ }, hasBegun: true}
		for _, part := range []string{first, second} {
			if _, err := w.Write([]byte(part)); err != nil {
				t.Fatal(err)
			}
		}
		if want := strings.Count(first+second, "\n"); results != want || len(w.line) > maxLineBytes {
			t.Errorf("got %d results with %d bytes left, want %d results", results, len(w.line), want)
		}
	})
}

// thisMachine is a Host without a simulated network.
type thisMachine struct{}

func (thisMachine) Environment() []string { return os.Environ() }
func (thisMachine) Close()                {}

func (thisMachine) Start(_ context.Context, cmd *exec.Cmd) (func() error, error) {
	return cmd.Wait, childprocess.Start(cmd)
}

// record starts a script. The function stop returns the requests in the history.
func record(t *testing.T, c experiment.Client, script string) (r *Recording, stop func() []history.Line) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("the scripts need Linux")
	}
	c.Command = []string{"sh", "-c", script}
	p, err := Open(t.Context(), func(context.Context, Place) (Host, error) { return thisMachine{}, nil }, Place{Client: c})
	if err != nil {
		t.Fatal(err)
	}
	var requests []history.Line
	r = p.Record(t.Context(), history.New(nil, time.Now, func(l history.Line) {
		if l.Kind == history.UserRequest {
			requests = append(requests, l)
		}
	}))
	return r, func() []history.Line {
		r.Stop()
		p.Close()
		return requests
	}
}

func TestFirstMistakes(t *testing.T) {
	t.Parallel()
	persistent := experiment.Client{Persistent: true}
	for want, c := range map[string]struct {
		client experiment.Client
		script string
	}{
		"Its last errors were:\n  line 1\n  no module": {experiment.Client{}, "echo line 1 >&2; echo no module >&2; exit 1"},
		"keeps running needs --persistent":             {experiment.Client{Timeout: time.Millisecond}, "sleep 99"},
		"until it is stopped":                          {persistent, "echo ok"},
		"exit status 3: no module":                     {persistent, "echo no module >&2; exit 3"},
		"flush after each line":                        {experiment.Client{Persistent: true, Timeout: time.Millisecond}, "sleep 99"},
		"buffers its output":                           {persistent, "yes ok"},
	} {
		r, stop := record(t, c.client, c.script)
		if mistake, ok := errors.AsType[*Mistake](r.AwaitHealth(t.Context())); !ok || !strings.Contains(mistake.Error(), want) {
			t.Errorf("%s: got %v, want %q", c.script, mistake, want)
		}
		stop()
	}
}

func TestEachLineIsOneRequest(t *testing.T) {
	r, stop := record(t, experiment.Client{Persistent: true}, "echo ok; sleep 0.1; echo ok 20ms; echo 503; exit 1")
	<-r.Done()
	got := stop()
	if len(got) != 3 || !got[0].IsUntimed || got[1].IsUntimed || got[1].Duration() != 20*time.Millisecond ||
		got[2].Outcome != history.Failed {
		t.Fatalf("got %+v, want a success without a time, one of 20ms, and a failure", got)
	}
	if got[0].Duration() != 0 {
		t.Errorf("the program's start counts as a request of %v", got[0].Duration())
	}
	if !r.Exit().IsCrash() {
		t.Errorf("got %v, want a crash", r.Exit())
	}
}

func TestFinalSilenceIsAFailure(t *testing.T) {
	r, stop := record(t, experiment.Client{Persistent: true, Timeout: time.Nanosecond}, "sleep 99")
	time.Sleep(pollInterval)
	if got := stop(); len(got) != 1 || got[0].Outcome != history.Failed || r.Exit() != nil {
		t.Errorf("got %+v and the exit %v, want one failed request", got, r.Exit())
	}
}

func TestNoProcessOutlivesTheProgram(t *testing.T) {
	t.Parallel()
	for _, c := range []experiment.Client{{}, {Persistent: true}} {
		pids := filepath.Join(t.TempDir(), "pids")
		script := "trap '' TERM; setsid sleep 9999 >/dev/null 2>&1 & echo $! >>" + pids
		if c.Persistent {
			script += "; while sleep 0.1; do echo ok; done"
		}
		r, stop := record(t, c, script)
		err := r.AwaitHealth(t.Context())
		stop()
		text, readErr := os.ReadFile(pids)
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		for pid := range strings.FieldsSeq(string(text)) {
			awaitExit(t, pid)
		}
	}
}

func awaitExit(t *testing.T, pid string) {
	t.Helper()
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(pollInterval) {
		// A process that has exited has no command line.
		if command, _ := os.ReadFile("/proc/" + pid + "/cmdline"); len(command) == 0 {
			return
		}
	}
	t.Errorf("the process %s is still running", pid)
}

func TestOnlyOddLinesGetALessonAboutTheFormat(t *testing.T) {
	for line, want := range map[string]bool{
		"503 12ms": false, "HTTP 429": false, "error: refused": false, "FAILED": false, "000": false,
		"INFO checkpoint saved": true, "done 503ms": true, "": true,
	} {
		if got := strings.Contains(parseLine(line).Err.Error(), "neither ok nor"); got != want {
			t.Errorf("%q: the error explains the format = %t, want %t", line, got, want)
		}
	}
}
