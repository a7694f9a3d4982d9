package cli

import (
	"io"
	"os"
	"strings"
)

// IsTerminal reports whether a writer is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && obeysEscapes(f)
}

// Screen is a block of rows at the bottom of a terminal that is redrawn in place.
type Screen struct {
	W io.Writer
	// drawn is the number of rows on the screen.
	drawn int
}

// Clear removes the rows.
func (s *Screen) Clear() {
	if s.drawn > 0 {
		Fprintf(s.W, "\033[%dA\033[J", s.drawn)
	}
	s.drawn = 0
}

// Draw replaces the rows.
func (s *Screen) Draw(rows []string) {
	var b strings.Builder
	if s.drawn > 0 {
		Fprintf(&b, "\033[%dA", s.drawn)
	}
	for _, row := range rows {
		// Disable line wrapping, so that a long row still occupies one line.
		b.WriteString("\033[?7l" + Quoted(row) + "\033[K\033[?7h\n")
	}
	b.WriteString("\033[J")
	Raw(s.W, b.String())
	s.drawn = len(rows)
}
