package history

import (
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestReadLinesSkipsOnlyATruncatedLastLine(t *testing.T) {
	const whole = `{"kind":"read"}` + "\n"
	for _, c := range []struct {
		text          string
		lines, errors int
	}{
		{"", 0, 0},
		{whole + whole, 2, 0},
		{whole + `{"ki`, 1, 0},
		{whole + "{\n" + whole, 1, 1},
		{strings.Repeat("x", maxLineBytes+1), 0, 1},
	} {
		var lines, failures int
		for _, err := range ReadLines(strings.NewReader(c.text)) {
			if err != nil {
				failures++
			} else {
				lines++
			}
		}
		if lines != c.lines || failures != c.errors {
			t.Errorf("ReadLines(%.50q): got %d lines, %d errors; want %d, %d", c.text, lines, failures, c.lines, c.errors)
		}
	}
}

func TestCallIsInFlightUntilItReturns(t *testing.T) {
	var now time.Time
	var got []Line
	r := New(nil, func() time.Time { return now }, func(l Line) { got = append(got, l) })
	now = now.Add(time.Millisecond)
	finish := r.BeginCall(Line{Kind: Write})
	now = now.Add(time.Millisecond)
	want := []Line{{Kind: Write, Call: 1000, Return: 2000}}
	if open := r.InFlight(); !reflect.DeepEqual(open, want) {
		t.Errorf("calls in flight: got %v, want %v", open, want)
	}
	finish(func(l *Line) { l.Outcome = Refused })
	want[0].Outcome = Refused
	if !reflect.DeepEqual(got, want) || len(r.InFlight()) != 0 {
		t.Errorf("after the return: got %v with %v in flight, want %v with none", got, r.InFlight(), want)
	}
}

func TestFaultAffects(t *testing.T) {
	for _, c := range []struct {
		member, process string
		want            bool
	}{
		{"edge1", "edge1", true},
		{"edge1", "edge2", false},
		{"edge1", Edges, true},
		{"node1", Edges, false},
		{Clients, "node1", true},
	} {
		if got := (Line{Members: []string{c.member}}).FaultAffects(c.process); got != c.want {
			t.Errorf("a fault on %s affects %s: got %t, want %t", c.member, c.process, got, c.want)
		}
	}
}
