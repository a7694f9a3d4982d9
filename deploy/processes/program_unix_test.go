//go:build unix

package processes

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
)

// startShell runs a script, and returns its events as words.
func startShell(t *testing.T, script string) (StartedProgram, <-chan string) {
	t.Helper()
	events := make(chan string, 100)
	p, err := StartProgram(Program{Name: "p", Command: []string{"/bin/sh", "-c", script}}, func(e ProgramEvent) {
		switch {
		case e.Exit != nil:
			events <- fmt.Sprintf("exit %d, terminated: %t", e.Exit.Code, e.Exit.IsTerminated)
		case !e.Started.IsZero():
			events <- "start"
		default:
			events <- strings.TrimSpace(string(e.Stdout))
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.End)
	return p, events
}

func wantEvents(t *testing.T, events <-chan string, want ...string) {
	t.Helper()
	for _, w := range want {
		if got := <-events; got != w {
			t.Fatalf("got the event %q, want %q", got, w)
		}
	}
}

func TestOperationsOnAProgram(t *testing.T) {
	const killed = "exit -1, terminated: true"
	p, events := startShell(t, `echo $0; exec sleep 600`)
	wantEvents(t, events, "start", "/bin/sh")
	for _, step := range []struct {
		operation         string
		events            []string
		isPaused, isError bool
	}{
		{operation: "start"},
		{operation: "pause", isPaused: true},
		{operation: "resume"},
		{operation: "restart", events: []string{killed, "start", "/bin/sh"}},
		{operation: "kill", events: []string{killed}},
		{operation: "pause", isError: true},
		{operation: "start", events: []string{"start", "/bin/sh"}},
	} {
		err := p.Apply(t.Context(), step.operation)
		wantEvents(t, events, step.events...)
		isPaused, _ := p.(*program).member.flags()
		if errors.Is(err, errProgramExited) != step.isError || isPaused != step.isPaused || len(events) > 0 {
			t.Fatalf("%s: got %v, paused: %t, and %d further events", step.operation, err, isPaused, len(events))
		}
	}
	if p.End(); p.Apply(t.Context(), "start") == nil {
		t.Error("a program starts after its end")
	}
}

func TestExitOfAProgram(t *testing.T) {
	for script, want := range map[string]string{"exit 3": "exit 3, terminated: false", "exit 143": "exit 143, terminated: true"} {
		_, events := startShell(t, script)
		wantEvents(t, events, "start", want)
	}
	if _, err := StartProgram(Program{}, nil); err == nil {
		t.Error("a program needs no command")
	}
}

func TestLostSupervisorEndsOnlyARunningProgram(t *testing.T) {
	const start, output, exit = `{"started": "2027-01-01T00:00:00Z"}`, `{"stdout": "bGFzdA=="}`, `{"exit": {}}`
	for stream, want := range map[string]int{"{}": 0, start + output: 1, start + output + exit + "{}": 1, start + exit + start: 2} {
		var log strings.Builder
		exits := 0
		followProgram(json.NewDecoder(strings.NewReader(stream)), &log, nil, func(e ProgramEvent) {
			if e.Exit != nil {
				exits++
			}
		})
		if exits != want || strings.Contains(stream, output+exit) && !strings.Contains(log.String(), "last") {
			t.Errorf("%s: got %d exits and the log %q, want %d exits", stream, exits, log.String(), want)
		}
	}
}

func TestSupervisorNumbersAndEndsItsPrograms(t *testing.T) {
	s := &Supervisor{}
	var ended []string
	for _, name := range []string{"a", "a", "b"} {
		if _, err := s.addProgram(Program{Name: name, Command: []string{"x"}}, func(any) {}, func() { ended = append(ended, name) }); err != nil {
			t.Fatal(err)
		}
	}
	s.replicas = append(s.replicas, &member{Process: &Process{ID: "server-1"}})
	for id, exists := range map[string]bool{"b-1": true, "a-3": false, "server-1": false} {
		if _, err := s.applyToProgram(t.Context(), programCommand{Member: id, Operation: endProgram}); (err == nil) != exists {
			t.Errorf("%s: got %v", id, err)
		}
	}
	if fmt.Sprint(ended) != "[b]" || s.replicas[1].ID != "a-2" || refuseReplicas(s.replicas) == nil || refuseReplicas(s.replicas[3:]) != nil {
		t.Errorf("%v have ended, and the second program is %s", ended, s.replicas[1].ID)
	}
}
