package template

import (
	"fmt"
	"strings"
)

// parser parses a template, or a string literal that contains references or directives.
type parser struct {
	text string
	at   int
	// base is the offset at which the parsed text begins in the whole template.
	base   int
	nested int
	names  *names
}

func (p *parser) errorAt(at int, format string, args ...any) error {
	pos := p.names.position(p.base + at)
	return &Error{int(pos.line), int(pos.column), fmt.Sprintf(format, args...)}
}

func (p *parser) here(at int) position { return p.names.position(p.base + at) }

func (p *parser) enter() error {
	if p.nested++; p.nested > maxNested {
		return p.errorAt(p.at, "directives, brackets and strings are nested deeper than %d levels", maxNested)
	}
	return nil
}

func (p *parser) peek(ahead int) byte {
	if p.at+ahead < len(p.text) {
		return p.text[p.at+ahead]
	}
	return 0
}

// ending is the directive at which a block ends; the zero value is the end of the text.
type ending struct {
	// word is the directive's name: end, else or elseif.
	word string
	at   int
}

// output collects the nodes of a block, merging adjacent text nodes.
type output struct {
	nodes block
	text  []byte
}

func (o *output) add(n node) {
	o.flush()
	o.nodes = append(o.nodes, n)
}

func (o *output) flush() {
	if len(o.text) > 0 {
		o.nodes = append(o.nodes, literalText(o.text))
		o.text = nil
	}
}

// block reads up to the directive that ends the block.
func (p *parser) block() (block, ending, error) {
	if err := p.enter(); err != nil {
		return nil, ending{}, err
	}
	defer func() { p.nested-- }()
	var o output
	for p.at < len(p.text) {
		// Velocity drops the blanks before a #set, unless other text precedes them.
		if blanks := p.blanks(p.at); blanks > p.at && p.setAt(blanks) > 0 {
			p.at = blanks
		}
		run := strings.IndexAny(p.text[p.at:], `$#\`)
		if run < 0 {
			run = len(p.text) - p.at
		}
		o.text = append(o.text, p.text[p.at:p.at+run]...)
		if p.at += run; p.at == len(p.text) {
			break
		}
		var end ending
		var err error
		switch p.text[p.at] {
		case '$':
			err = p.dollar(&o)
		case '\\':
			err = p.backslashes(&o)
		default:
			end, err = p.hash(&o)
		}
		if err != nil || end.word != "" {
			o.flush()
			return o.nodes, end, err
		}
	}
	o.flush()
	return o.nodes, ending{}, nil
}

// dollar reads a reference, or a literal $ if no reference follows.
func (p *parser) dollar(o *output) error {
	r, err := p.reference()
	switch {
	case err != nil:
		return err
	case r != nil:
		o.add(r)
	default:
		o.text = append(o.text, '$')
		p.at++
		if c := p.peek(1); p.peek(0) == '!' && c != '{' && c != '[' {
			// Velocity drops the ! of a "$!" that does not start a reference.
			p.at++
		}
	}
	return nil
}

// backslashes reads a run of backslashes. Before a reference or directive, each pair yields one backslash,
// and a remaining single backslash escapes what follows. Elsewhere backslashes are literal.
func (p *parser) backslashes(o *output) error {
	start := p.at
	for p.peek(0) == '\\' {
		p.at++
	}
	count, after := p.at-start, p.at
	// escaped is the offset at which the reference or directive after the backslashes ends, or -1 if none
	// follows.
	escaped := -1
	switch p.peek(0) {
	case '$':
		r, err := p.reference()
		if err != nil {
			return err
		}
		if r != nil {
			escaped = p.at
		}
	case '#':
		if word, end := p.word(p.at + 1); directives[word] || p.names.macros[word] {
			escaped = end
		}
	}
	p.at = after
	if escaped < 0 {
		o.text = append(o.text, p.text[start:after]...)
		return nil
	}
	o.text = append(o.text, p.text[start:start+count/2]...)
	if count%2 == 1 {
		o.text = append(o.text, p.text[after:escaped]...)
		p.at = escaped
	}
	return nil
}

// word returns the directive name at an offset, with or without braces, and the offset of its end.
func (p *parser) word(at int) (string, int) {
	start := at
	if at < len(p.text) && p.text[at] == '{' {
		at++
	}
	end := at
	for end < len(p.text) && (isLetter(p.text[end]) || p.text[end] == '_' || p.text[end] == '@' || end > at && isDigit(p.text[end])) {
		end++
	}
	if at == start {
		return p.text[at:end], end
	}
	if end == at || end == len(p.text) || p.text[end] != '}' {
		return "", start
	}
	return p.text[at:end], end + 1
}

func isLetter(c byte) bool { return c|0x20 >= 'a' && c|0x20 <= 'z' }
func isDigit(c byte) bool  { return c >= '0' && c <= '9' }

// blanks returns the offset just past the run of blanks that starts at the offset at.
func (p *parser) blanks(at int) int {
	for at < len(p.text) && (p.text[at] == ' ' || p.text[at] == '\t') {
		at++
	}
	return at
}

// setAt returns the offset after the opening parenthesis of a #set, or 0 if none begins here.
func (p *parser) setAt(at int) int {
	if at >= len(p.text) || p.text[at] != '#' {
		return 0
	}
	word, end := p.word(at + 1)
	if word != "set" {
		return 0
	}
	for end < len(p.text) && p.text[end] == ' ' {
		end++
	}
	if end == len(p.text) || p.text[end] != '(' {
		return 0
	}
	return end + 1
}

// lineEnd skips blanks and a line break, if nothing else is left of the line.
func (p *parser) lineEnd() {
	at := p.blanks(p.at)
	rest := p.text[at:]
	switch {
	case strings.HasPrefix(rest, "\r\n"):
		p.at = at + 2
	case strings.HasPrefix(rest, "\n"), strings.HasPrefix(rest, "\r"):
		p.at = at + 1
	}
}

// hash reads a directive or a comment, or a literal # if neither follows.
func (p *parser) hash(o *output) (ending, error) {
	start := p.at
	switch rest := p.text[start:]; {
	case strings.HasPrefix(rest, "##"):
		if p.at = strings.IndexAny(rest, "\r\n"); p.at < 0 {
			p.at = len(p.text)
		} else {
			p.at += start
			p.lineEnd()
		}
		return ending{}, nil
	case strings.HasPrefix(rest, "#*"):
		if end := strings.Index(rest[2:], "*#"); end >= 0 {
			p.at += end + 4
		} else {
			p.at = len(p.text)
		}
		return ending{}, nil
	case strings.HasPrefix(rest, "#[["):
		end := strings.Index(rest[3:], "]]#")
		if end < 0 {
			return ending{}, p.errorAt(start, "the text after #[[ has no end: write ]]# after it")
		}
		o.text = append(o.text, rest[3:3+end]...)
		p.at += end + 6
		return ending{}, nil
	}
	word, end := p.word(start + 1)
	if p.names.macros[strings.TrimPrefix(word, "@")] && !directives[word] {
		p.at = end
		err := p.skipCall(word, start)
		o.text = append(o.text, p.text[start:p.at]...)
		return ending{}, err
	}
	if !directives[word] || word == "set" && p.setAt(start) == 0 {
		o.text = append(o.text, p.text[start:max(end, start+1)]...)
		p.at = max(end, start+1)
		if word != "" && word != "set" {
			o.text = append(o.text, p.unknownCall()...)
		}
		return ending{}, nil
	}
	p.at = end
	switch word {
	case "end", "else":
		p.lineEnd()
		return ending{word, start}, nil
	case "elseif":
		return ending{word, start}, nil
	}
	n, err := p.directive(word, start)
	if err == nil && n != nil {
		o.add(n)
	}
	return ending{}, err
}

// unknownCall returns the arguments of an unknown directive. The whole call is literal text, so references
// in the arguments are not evaluated.
func (p *parser) unknownCall() string {
	start := p.at
	trial := *p
	if _, err := trial.arguments(); err != nil || trial.at == start {
		return ""
	}
	p.at = trial.at
	return p.text[start:p.at]
}
