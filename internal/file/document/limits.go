package document

import (
	"bytes"
	"encoding/json"
	"fmt"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
	"github.com/posternhq/postern/internal/file/textfile"
)

const (
	// maxDepth limits nesting, to keep the stack small. Real documents nest far less.
	maxDepth = 200
	// maxEntries limits the keys and list items that are written in a document. A size limit alone does not protect
	// the memory, because an entry of two bytes takes hundreds of bytes once it is parsed.
	maxEntries = 1 << 20
	// maxValues bounds a document after its aliases are replaced: a few lines of them
	// can stand for billions of values.
	maxValues = 4 << 20
	// These constants bound how many bytes the expansion of YAML aliases may add to a document. The
	// allowance equals the document's size limit, clamped to this range.
	minAliasLimit = 1 << 20
	maxAliasLimit = 16 << 20
)

var tooManyEntries = fmt.Sprintf("the document has more than %d keys and list items", maxEntries)

func repeatedKeyError(key *Value) error { return key.Errorf("the key %.200q is there twice", key.Text) }

// checkYAMLEntries applies maxEntries before the YAML library builds its tree, for which the library has no limit. It
// counts the characters that can begin an entry, even inside strings, so it never counts too few.
func checkYAMLEntries(text []byte) error {
	entries := 0
	for i, c := range text {
		switch c {
		case ',', '[', '{':
			entries++
		case ':', '-', '?':
			// These need white space after them, which in YAML includes some line breaks beyond ASCII.
			if i+1 == len(text) || text[i+1] <= ' ' || text[i+1] >= utf8.RuneSelf {
				entries++
			}
		}
		if entries > maxEntries {
			return after(string(text[:i]), tooManyEntries)
		}
	}
	return nil
}

// CheckJSON applies the limits of Parse, and its rule against repeated keys, to a value that encoding/json is about to
// decode. It names a trailing comma, a comment or a Markdown fence, and leaves other syntax errors to that decoder.
func CheckJSON(text []byte) error {
	if stray, found := lookalike.FindStray(text); found {
		return strayError(stray)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	if decoder.Decode(new(json.RawMessage)) != nil {
		return nil
	}
	_, err := parseJSON(text[:decoder.InputOffset()], false)
	return err
}

// ReadJSON decodes a JSON file as json.Unmarshal does, within the limits of Parse. Its errors name the file.
func ReadJSON(name string, into any) error {
	text, err := textfile.Read(name)
	if err != nil {
		return err
	}
	if err := CheckJSON(text); err != nil {
		return fmt.Errorf("%s:%w", name, err)
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
