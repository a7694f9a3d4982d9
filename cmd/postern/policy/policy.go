// Package policy contains the commands that check, evaluate, compare and benchmark policies. They need a
// cluster only for the requests that its edges have recorded.
package policy

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/file/textfile"
)

// Commands are the commands `postern policy …`.
type Commands struct {
	Check    checkCmd    `cmd:"" help:"Check policies for errors and likely mistakes."`
	Eval     evalCmd     `cmd:"" help:"Evaluate a policy for one or more requests."`
	Explain  explainCmd  `cmd:"" help:"Explain why a request is allowed or denied."`
	Diff     diffCmd     `cmd:"" help:"Show what a changed policy newly allows and denies."`
	Bench    benchCmd    `cmd:"" help:"Measure how fast a policy is evaluated."`
	Template templateCmd `cmd:"" help:"Print a template of a resource policy for a private API."`
}

// requestLines returns a reader that yields one JSON request per line. It also accepts multi-line requests
// and a JSON list, which it converts. Conversion reads the whole input, so only input that already has one
// request per line may exceed maxInputFile.
func requestLines(in io.Reader) (io.Reader, error) {
	r := bufio.NewReaderSize(in, 64<<10)
	var start []byte
	blank := true
	for {
		line, err := r.ReadSlice('\n')
		start = append(start, line...)
		if len(start) > maxInputFile {
			return nil, &textfile.SizeError{Limit: maxInputFile}
		}
		blank = blank && len(bytes.TrimSpace(line)) == 0
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		if err != nil || !blank {
			break
		}
	}
	all := io.MultiReader(bytes.NewReader(start), r)
	if _, err := policy.ParseQuery(start); err == nil || blank {
		return all, nil
	}
	text, err := textfile.ReadAll(all, maxInputFile)
	if err != nil {
		return nil, err
	}
	_, wrong := policy.ParseQuery(text)
	if lines, n := compact(text); n > 1 || n == 1 && wrong == nil {
		return bytes.NewReader(lines), nil
	}
	return nil, wrong
}

// compact writes each top-level JSON value on its own line, and splits top-level lists into their items. n
// counts the lines, and is 0 if the text is not JSON.
func compact(text []byte) (out []byte, n int) {
	var b bytes.Buffer
	for dec := json.NewDecoder(bytes.NewReader(text)); ; {
		var value json.RawMessage
		if err := dec.Decode(&value); errors.Is(err, io.EOF) {
			return b.Bytes(), n
		} else if err != nil {
			return nil, 0
		}
		items := []json.RawMessage{value}
		if value[0] == '[' {
			items = nil
			if err := json.Unmarshal(value, &items); err != nil {
				return nil, 0
			}
		}
		for _, item := range items {
			if err := json.Compact(&b, item); err != nil {
				return nil, 0
			}
			b.WriteByte('\n')
			n++
		}
	}
}

// once returns an error if more than one of the file names is "-", because standard input can be read only
// once.
func once(names ...string) error {
	stdin := 0
	for _, n := range names {
		if n == "-" {
			stdin++
		}
	}
	if stdin > 1 {
		return cli.Usagef("standard input (-) can be read once only")
	}
	return nil
}

// loadQueries reads all requests of a file.
func loadQueries(in *inputs, name string) ([]*policy.Query, error) {
	text, err := in.read(name)
	if err != nil {
		return nil, err
	}
	lines, err := requestLines(bytes.NewReader(text))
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
		queries = append(queries, q)
	}
	if len(queries) == 0 {
		return nil, fmt.Errorf("%s: contains no request", name)
	}
	return queries, nil
}

type templateCmd struct {
	Name string `arg:"" enum:"source-vpc,source-vpce" help:"source-vpc allows calls from one VPC, source-vpce calls through one endpoint."`
}

// Help is shown by `postern policy template --help`.
func (templateCmd) Help() string {
	return `Replace each placeholder, including its double braces. The placeholders are the id of the VPC or endpoint, and the
stage, method and path that the policy covers (* for all).

Example:
  postern policy template source-vpce | sed 's/{{vpceID}}/vpce-0123456789abcdef0/; s/{{[a-zA-Z]*OrWildcard}}/*/g'`
}

func (c *templateCmd) Run(g *cli.Globals) error {
	text, err := policy.Template(c.Name)
	if err != nil {
		return err
	}
	cli.Fprintf(g.Stdout, "%s", cli.Lines(text))
	return nil
}
