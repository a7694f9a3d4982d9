package integration

import (
	"io"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/mapping"
)

// textChecker notes whether the bytes that are written to it are valid UTF-8. Like AWS, the edge converts bodies that are
// not declared binary to text. Nearly all of them are valid already, and need not be in one piece of memory.
type textChecker struct {
	invalid bool
	// cut[:cuts] holds the beginning of a character that the previous write has split.
	cut  [utf8.UTFMax]byte
	cuts int
}

// isText reports whether the complete body is valid.
func (t *textChecker) isText() bool { return !t.invalid && t.cuts == 0 }

func (t *textChecker) Write(p []byte) (int, error) {
	t.invalid = t.invalid || !t.continuesText(p)
	return len(p), nil
}

func (t *textChecker) continuesText(p []byte) bool {
	for t.cuts > 0 && !utf8.FullRune(t.cut[:t.cuts]) {
		if len(p) == 0 {
			return true
		}
		t.cut[t.cuts] = p[0]
		t.cuts++
		p = p[1:]
	}
	whole := len(p) - mapping.Unfinished(p)
	valid := utf8.Valid(t.cut[:t.cuts]) && utf8.Valid(p[:whole])
	t.cuts = copy(t.cut[:], p[whole:])
	return valid
}

// checkedReader passes the bytes that are read through a textChecker.
type checkedReader struct {
	io.Reader
	textChecker
}

func (r *checkedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	_, _ = r.Write(p[:n])
	return n, err
}
