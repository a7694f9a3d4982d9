package function

import (
	"bytes"
	"io"
	"os"
	"sync"
	"time"
)

// lines forwards output in whole lines, so that the output of several processes doesn't interleave within a
// line. Each line is one log event. As on AWS, a carriage return is a line break within an event.
type lines struct {
	to io.Writer
	// pipe is the write end of the pipe to which the process prints.
	pipe *os.File
	// read signals that the reader has reached the marker that flush wrote to the pipe, and so has
	// forwarded all earlier output.
	read chan struct{}

	mu sync.Mutex
	// rest is the start of a line whose line break has not arrived yet.
	rest []byte
	// tail holds the last longestTail bytes of output, for calls that ask for the function's log.
	tail []byte
}

const (
	// longestLine is the length at which a line is written even without a line break.
	longestLine = 64 << 10
	// longestTail is the size of the log tail, as on AWS.
	longestTail = 4 << 10
	// mark is written to the pipe after a process's output, to detect when all of that output has been
	// read.
	mark = "\x00end of output\n"
)

// newLines returns lines that are forwarded to the given writer.
func newLines(to io.Writer) *lines { return &lines{to: to, read: make(chan struct{}, 1)} }

// open creates the pipe and forwards everything that is written to it, until closeLines is called.
func (l *lines) open() (closeLines func(), err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	l.pipe = w
	go func() { _, _ = io.Copy(l, r) }()
	return func() {
		l.flush()
		// Close both ends, because a leftover child process may still hold the pipe open.
		_, _ = w.Close(), r.Close()
	}, nil
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rest = append(l.rest, p...)
	end := bytes.LastIndexByte(l.rest, '\n') + 1
	if end == 0 && len(l.rest) > longestLine {
		end = len(l.rest)
	}
	for text := l.rest[:end]; len(text) > 0; {
		before, after, marked := bytes.Cut(text, []byte(mark))
		if marked && len(before) > 0 && !bytes.HasSuffix(before, []byte("\n")) {
			// The output before the marker is an unterminated line, so end it with a line break.
			before = append(before, '\n')
		}
		for line := range bytes.Lines(before) {
			event := bytes.ReplaceAll(bytes.ReplaceAll(line, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
			// A failing destination must not affect the process.
			_, _ = l.to.Write(event)
			l.tail = last(append(l.tail, last(event)...))
		}
		if text = after; marked && len(l.read) == 0 {
			l.read <- struct{}{}
		}
	}
	l.rest = append(l.rest[:0], l.rest[end:]...)
	return len(p), nil
}

func last(text []byte) []byte { return text[max(0, len(text)-longestTail):] }

// flush waits until all of the process's output has been written, including an unterminated last line.
func (l *lines) flush() {
	if _, err := io.WriteString(l.pipe, mark); err == nil {
		select {
		case <-l.read:
		case <-time.After(time.Second):
		}
	}
}

// remember adds a line to the tail without forwarding it.
func (l *lines) remember(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail = last(append(l.tail, line...))
}

// take returns the last lines, and forgets them.
func (l *lines) take() (tail []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	tail, l.tail = l.tail, nil
	return tail
}
