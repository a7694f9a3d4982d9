package template

import (
	"bufio"
	"encoding/json"
	"os"
	"testing"
)

// body is the content of $input for the expected outputs.
const body = `{"l":[{"a":"x/y"},{"a":2}],"s":"a/b\"q","u":{"k":["/"],"z":1,"b":null},"n":12,` +
	`"f":1.50,"t":true,"e":"","big":12345678901234567890,"nul":null}`

// TestVelocity compares with the outputs of Apache Velocity. testdata/Velocity.java wrote them.
func TestVelocity(t *testing.T) {
	file, err := os.Open("testdata/velocity.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var c struct{ Template, Output, Error string }
		if err := json.Unmarshal(lines.Bytes(), &c); err != nil {
			t.Fatal(err)
		}
		out, err := render(c.Template, &Input{Body: []byte(body)})
		switch {
		case c.Error != "" && err == nil:
			t.Errorf("%q\n  renders %q, Velocity reports %s", c.Template, out, c.Error)
		case c.Error == "" && err != nil:
			t.Errorf("%q\n  reports %v, Velocity renders %q", c.Template, err, c.Output)
		case c.Error == "" && out != c.Output:
			t.Errorf("%q\n  renders %q, Velocity %q", c.Template, out, c.Output)
		}
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
}

func render(text string, in *Input) (string, error) {
	tpl, err := Parse(text)
	if err != nil {
		return "", err
	}
	out, err := tpl.Render(nil, in)
	return string(out), err
}
