package processes

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"unicode"
)

const (
	// maxLogLine is the length at which a program's line is split.
	maxLogLine = 16 << 10
	// tailLines and tailLineLength limit the result of Tail. Node.js and Java print the cause above a stack trace.
	tailLines      = 25
	tailLineLength = 300
)

// LineLog converts a program's output to the log lines that ParseLine reads, so that each line gets a time. It is safe for
// concurrent use.
type LineLog struct {
	// Hide, if set, removes secrets from the output.
	Hide func(string) string

	log *slog.Logger

	mu      sync.Mutex
	partial []byte
	tail    []string
}

// NewLineLog returns a LineLog that writes to a process's log.
func NewLineLog(to io.Writer) *LineLog { return &LineLog{log: slog.New(slog.NewJSONHandler(to, nil))} }

func (l *LineLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := p
	if l.Hide != nil {
		// A secret may span two writes, or several lines.
		text = []byte(l.Hide(string(l.partial) + string(p)))
		l.partial = l.partial[:0]
	}
	for part := range bytes.Lines(text) {
		if l.partial = append(l.partial, part...); part[len(part)-1] == '\n' || len(l.partial) >= maxLogLine {
			l.flush()
		}
	}
	return len(p), nil
}

// Flush logs a last line that has no newline.
func (l *LineLog) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flush()
}

// flush requires the caller to hold l.mu.
func (l *LineLog) flush() {
	line := strings.TrimRightFunc(string(l.partial), unicode.IsSpace)
	l.partial = l.partial[:0]
	if line != "" {
		l.log.Info(line)
		l.tail = append(l.tail[max(0, len(l.tail)+1-tailLines):], fmt.Sprintf("%.*s", tailLineLength, strings.TrimSpace(line)))
	}
}

// Tail returns the last lines, in one line.
func (l *LineLog) Tail() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flush()
	return cmp.Or(strings.Join(l.tail, " | "), "none")
}
