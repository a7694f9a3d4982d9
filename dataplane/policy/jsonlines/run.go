package jsonlines

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/posternhq/postern/dataplane/policy"
)

// MaxLine is the maximum length of a line in bytes, including the line break.
const MaxLine = 16 << 20

// Run answers the lines of in until its end. It returns read and write errors; errors in a
// line are reported in its answer.
func Run(ctx context.Context, in io.Reader, out io.Writer) error {
	var known policies
	return each(ctx, in, out, func(_ int, line []byte) ([]byte, error) { return known.answer(line), nil })
}

// Totals count the requests of a Replay.
type Totals struct{ Requests, Allowed int }

// Replay evaluates one policy against a stream of requests, such as a day's access log. Each line is a
// request in the format of policy.ParseQuery. text returns the output for the request at a zero-based
// position. At the first line that is not a request, Replay writes the earlier answers and returns an
// error.
func Replay(
	ctx context.Context, program *policy.Program, in io.Reader, out io.Writer,
	text func(position int, d policy.Decision) string,
) (Totals, error) {
	return ReplayQueries(ctx, program, in, out, func(position int, _ *policy.Query, d policy.Decision) string {
		return text(position, d)
	})
}

// ReplayQueries is like Replay, but also passes each request to text, which can check it with a policy.QueryChecker.
func ReplayQueries(
	ctx context.Context, program *policy.Program, in io.Reader, out io.Writer,
	text func(position int, q *policy.Query, d policy.Decision) string,
) (Totals, error) {
	return ReplayLines(ctx, program, in, out, func(position, _ int, q *policy.Query, d policy.Decision) string {
		return text(position, q, d)
	})
}

// ReplayLines is like ReplayQueries, but also passes the number of each request's line, counted from 1.
func ReplayLines(
	ctx context.Context, program *policy.Program, in io.Reader, out io.Writer,
	text func(position, line int, q *policy.Query, d policy.Decision) string,
) (Totals, error) {
	var t Totals
	err := each(ctx, in, out, func(number int, line []byte) ([]byte, error) {
		q, d, err := decide(program, line)
		if err != nil {
			return nil, err
		}
		answer := text(t.Requests, number, q, d) + "\n"
		t.Requests++
		if d.Effect == policy.Allow {
			t.Allowed++
		}
		return []byte(answer), nil
	})
	return t, err
}

// each writes the answer to each line that is not blank. It returns when ctx ends, even if a
// Read of in is still blocked.
func each(ctx context.Context, in io.Reader, out io.Writer, answer func(number int, line []byte) ([]byte, error)) error {
	lines, ended := make(chan []byte, 64), make(chan error, 1)
	go func() {
		defer close(lines)
		s := bufio.NewScanner(in)
		s.Buffer(nil, MaxLine)
		for s.Scan() {
			select {
			case lines <- bytes.Clone(s.Bytes()):
			case <-ctx.Done():
				ended <- ctx.Err()
				return
			}
		}
		ended <- s.Err()
	}()
	w := bufio.NewWriter(out)
	for number := 1; ; number++ {
		// Flush when no more input is ready, because the sender may be waiting for this answer before it
		// sends more.
		if len(lines) == 0 {
			if err := w.Flush(); err != nil {
				return err
			}
		}
		var line []byte
		var more bool
		select {
		case line, more = <-lines:
		case <-ctx.Done():
			return ctx.Err()
		}
		if !more {
			err := <-ended
			if errors.Is(err, bufio.ErrTooLong) {
				err = fmt.Errorf("line %d: longer than %d bytes", number, MaxLine)
			}
			return errors.Join(err, w.Flush())
		}
		if line = bytes.TrimSpace(line); len(line) == 0 {
			continue
		}
		text, err := answer(number, line)
		if err != nil {
			return errors.Join(fmt.Errorf("line %d: %w", number, err), w.Flush())
		}
		if _, err := w.Write(text); err != nil {
			return err
		}
	}
}
