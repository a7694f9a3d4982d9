package userprogram

import (
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/posternhq/postern/chaos/experiment"
)

// These constants limit what a tail keeps.
const (
	tailBytes = 2000
	tailLines = 12
)

// tail is a writer that stores the end of what it receives. It is safe for concurrent use.
type tail struct {
	mask experiment.Mask
	mu   sync.Mutex
	text []byte
	// written is the time of the latest write.
	written time.Time
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written = time.Now()
	// Mask before cutting, so that no part of a secret remains.
	t.text = []byte(t.mask.Text(string(t.text) + string(p)))
	t.text = t.text[max(len(t.text)-tailBytes, 0):]
	return len(p), nil
}

// lines returns the last lines, without blank lines, repetitions and control characters.
func (t *tail) lines() (lines []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for line := range strings.Lines(strings.ToValidUTF8(string(t.text), "")) {
		if strings.TrimSpace(line) != "" {
			lines = append(lines, strings.Join(strings.FieldsFunc(line, unicode.IsControl), " "))
		}
	}
	lines = slices.Compact(lines)
	return lines[max(len(lines)-tailLines, 0):]
}

func (t *tail) lastLine() string {
	lines := t.lines()
	if len(lines) == 0 {
		return ""
	}
	return strings.TrimSpace(lines[len(lines)-1])
}

func (t *tail) lastWrite() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.written
}
