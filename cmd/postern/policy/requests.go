package policy

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/file/textfile"
)

// requestLines returns a reader that yields one JSON request per line. It also accepts multi-line requests
// and a JSON list, which it converts. Conversion reads the whole input, so only input that already has one
// request per line may exceed maxInputFile. After a conversion, firstLines has the line in the input on which each
// request begins.
func requestLines(in io.Reader) (lines io.Reader, firstLines []int, err error) {
	r := bufio.NewReaderSize(in, 64<<10)
	var start []byte
	blank := true
	for {
		line, err := r.ReadSlice('\n')
		start = append(start, line...)
		if len(start) > maxInputFile {
			return nil, nil, &textfile.SizeError{Limit: maxInputFile}
		}
		blank = blank && len(bytes.TrimSpace(line)) == 0
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, nil, err
		}
		if err != nil || !blank {
			break
		}
	}
	all := io.MultiReader(bytes.NewReader(start), r)
	if _, err := policy.ParseQuery(start); err == nil || blank {
		return all, nil, nil
	}
	text, err := textfile.ReadAll(all, maxInputFile)
	if err != nil {
		return nil, nil, err
	}
	_, wrong := policy.ParseQuery(text)
	if out, firstLines := compact(text); len(firstLines) > 1 || len(firstLines) == 1 && wrong == nil {
		return bytes.NewReader(out), firstLines, nil
	}
	return nil, nil, wrong
}

// compact writes each top-level JSON value on its own line, and splits top-level lists into their items. firstLines has the
// line of the text on which each of those values begins, and is empty if the text is not JSON.
func compact(text []byte) (out []byte, firstLines []int) {
	var b bytes.Buffer
	line := 1
	unread := text
	for dec := json.NewDecoder(bytes.NewReader(text)); ; {
		var value json.RawMessage
		if err := dec.Decode(&value); errors.Is(err, io.EOF) {
			return b.Bytes(), firstLines
		} else if err != nil {
			return nil, nil
		}
		items := []json.RawMessage{value}
		if value[0] == '[' {
			items = nil
			if err := json.Unmarshal(value, &items); err != nil {
				return nil, nil
			}
		}
		for _, item := range items {
			if err := json.Compact(&b, item); err != nil {
				return nil, nil
			}
			b.WriteByte('\n')
			var before []byte
			before, unread, _ = bytes.Cut(unread, item)
			line += bytes.Count(before, []byte("\n"))
			firstLines = append(firstLines, line)
			line += bytes.Count(item, []byte("\n"))
		}
	}
}

// loadQueries reads all requests of a file. It clears each request's expectation and name, so that they do not change the hash
// of the requests that a baseline stores.
func loadQueries(in *inputs, name string) ([]*policy.Query, error) {
	text, err := in.read(name)
	if err != nil {
		return nil, err
	}
	lines, _, err := requestLines(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if text, err = io.ReadAll(lines); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	var queries []*policy.Query
	n := 0
	for l := range bytes.Lines(text) {
		n++
		if l = bytes.TrimSpace(l); len(l) == 0 {
			continue
		}
		q, err := policy.ParseQuery(l)
		if err != nil {
			return nil, fmt.Errorf("%s: line %d: %w", name, n, err)
		}
		q.Expect = ""
		q.Name = ""
		queries = append(queries, q)
	}
	if len(queries) == 0 {
		return nil, fmt.Errorf("%s: contains no request", name)
	}
	return queries, nil
}
