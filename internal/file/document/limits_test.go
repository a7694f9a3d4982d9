package document

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/file/textfile"
)

func TestEntriesAreLimited(t *testing.T) {
	// The syntax error at the end shows that no parser has read that far.
	for start, entry := range map[string]string{"": "- a\n", "a: [": "a,", "#\n": "a:\n", "\n": "?\u2028", "[": "[],"} {
		text := start + strings.Repeat(entry, maxEntries+1) + `"`
		if _, err := Parse([]byte(text), len(text)); err == nil || !strings.Contains(err.Error(), tooManyEntries) {
			t.Errorf("%q: got %v", entry, err)
		}
	}
}

func TestReadJSON(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file.json")
	for text, want := range map[string]string{
		"\ufeff{\"a\": 1}\r\n": "map[a:1] <nil>",
		`{"a": 1, "a": 2}`:     `file.json:1:10: the key "a" is there twice`,
		`{"a": 1} {}`:          "file.json: invalid character",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var value map[string]int
		err := ReadJSON(name, &value)
		if got := fmt.Sprint(value, err); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
	if err := os.Truncate(name, textfile.MaxBytes+1); err != nil {
		t.Fatal(err)
	}
	if err := ReadJSON(name, new(any)); !errors.As(err, new(*textfile.SizeError)) {
		t.Errorf("a large file: got %v", err)
	}
}
