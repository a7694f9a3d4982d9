package function

import (
	"bytes"
	"io"
	"os"
	"sync"
	"time"
)

// lines writes whole lines, so that those of several processes don't mix.
type lines struct {
	to   io.Writer
	pipe *os.File      // into which the process prints
	read chan struct{} // has a value when all before a mark was read

	mu   sync.Mutex
	rest []byte // the beginning of a line
	tail []byte // the last lines
}

const (
	// longestLine is written even without a line end.
	longestLine = 64 << 10
	// longestTail is as long as on AWS.
	longestTail = 4 << 10
	// mark is written behind what a process has printed, to learn when that has come through the pipe.
	mark = "\x00end of output\n"
)

// newLines reads what is printed into its pipe, until close.
func newLines(to io.Writer) (l *lines, closeLines func(), err error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	l = &lines{to: to, pipe: w, read: make(chan struct{}, 1)}
	go func() { _, _ = io.Copy(l, r) }()
	return l, func() {
		l.flush()
		_, _ = w.Close(), r.Close() // a process that was left behind may hold the pipe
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
			before = append(before, '\n') // in the place of the mark
		}
		if len(before) > 0 {
			_, _ = l.to.Write(before) // the process must not notice
			l.tail = last(append(l.tail, last(before)...))
		}
		if text = after; marked && len(l.read) == 0 {
			l.read <- struct{}{}
		}
	}
	l.rest = append(l.rest[:0], l.rest[end:]...)
	return len(p), nil
}

func last(text []byte) []byte { return text[max(0, len(text)-longestTail):] }

// flush waits until all is written that the process has printed, also a last line without an end.
func (l *lines) flush() {
	if _, err := io.WriteString(l.pipe, mark); err == nil {
		select {
		case <-l.read:
		case <-time.After(time.Second):
		}
	}
}

// take returns the last lines, and forgets them.
func (l *lines) take() (tail []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	tail, l.tail = l.tail, nil
	return tail
}
