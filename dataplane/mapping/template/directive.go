package template

import "strings"

// directives is the set of words that form a directive after #.
var directives = map[string]bool{
	"set": true, "if": true, "elseif": true, "else": true, "end": true, "foreach": true, "break": true, "stop": true,
	"macro": true, "define": true, "literal": true, "evaluate": true, "parse": true, "include": true,
}

// directive reads what follows a directive's name, which begins at start.
func (p *parser) directive(word string, start int) (node, error) {
	switch word {
	case "set":
		return p.set(start)
	case "if":
		return p.condition(start)
	case "foreach":
		return p.foreach(start)
	case "macro":
		return nil, p.macro(start)
	case "define":
		return p.define(start)
	case "literal":
		return p.literal(start)
	case "stop":
		return stop{}, nil
	case "break":
		args, err := p.arguments()
		if err != nil || len(args) == 0 {
			return &breakNode{}, err
		}
		return &breakNode{of: args[0]}, nil
	}
	fix := "write its content into this template"
	if word == "evaluate" {
		fix = "write the text as part of the template"
	}
	return nil, p.errorAt(start, "#%s isn't available in mapping templates: %s, or write \\#%s for text", word, fix, word)
}

// open reads the parenthesis after a directive's name.
func (p *parser) open(word, example string) error {
	at := p.at
	p.space()
	if p.peek(0) != '(' {
		return p.errorAt(at, "a ( is missing after #%s: write %s, or \\#%s for text", word, example, word)
	}
	p.at++
	return nil
}

// closing reads the parenthesis that ends a directive, and the line break after it.
func (p *parser) closing(word string) error {
	p.space()
	if p.peek(0) != ')' {
		return p.unexpected("a ) is missing at the end of #" + word)
	}
	p.at++
	p.lineEnd()
	return nil
}

// body reads the block of a directive up to its #end.
func (p *parser) body(word string, start int) (block, error) {
	b, end, err := p.block()
	if err == nil && end.word != "end" {
		if end.word != "" {
			return nil, p.errorAt(end.at, "#%s belongs to no #if", end.word)
		}
		err = p.errorAt(start, "#%s has no #end: write one where its block ends", word)
	}
	return b, err
}

func (p *parser) set(start int) (node, error) {
	p.at = p.setAt(start)
	p.space()
	at := p.at
	target, err := p.reference()
	switch {
	case err != nil:
		return nil, err
	case target == nil:
		return nil, p.errorAt(at, "#set must begin with a variable: write #set($name = value)")
	case len(target.parts) > 0 && target.parts[len(target.parts)-1].kind == method:
		return nil, p.errorAt(at, "#set can't set the result of a method: write #set($name = value)")
	case target.slot == slotContext && len(target.parts) == 0:
		return nil, p.errorAt(at, "$context can't be replaced: set another variable")
	}
	p.space()
	if p.peek(0) != '=' || p.peek(1) == '=' {
		return nil, p.unexpected("#set needs one = after the variable")
	}
	p.at++
	value, err := p.expression()
	if err != nil {
		return nil, err
	}
	return &set{target: target, value: value}, p.closing("set")
}

func (p *parser) condition(start int) (node, error) {
	n := &ifNode{}
	word := "if"
	for {
		if err := p.open(word, "#"+word+"($a == $b)"); err != nil {
			return nil, err
		}
		test, err := p.expression()
		if err != nil {
			return nil, err
		}
		if err := p.closing(word); err != nil {
			return nil, err
		}
		b, end, err := p.block()
		if err != nil {
			return nil, err
		}
		n.branches = append(n.branches, branch{test, b})
		switch end.word {
		case "":
			return nil, p.errorAt(start, "#if has no #end: write one where its block ends")
		case "end":
			return n, nil
		case "else":
			n.otherwise, err = p.body("if", start)
			return n, err
		}
		word = end.word
	}
}

func (p *parser) foreach(start int) (node, error) {
	if err := p.open("foreach", "#foreach($item in $list)"); err != nil {
		return nil, err
	}
	p.space()
	at := p.at
	item, err := p.reference()
	if err != nil {
		return nil, err
	}
	if item == nil || len(item.parts) > 0 {
		return nil, p.errorAt(at, "#foreach must begin with a variable: write #foreach($item in $list)")
	}
	p.space()
	if word, end := p.word(p.at); word == "in" {
		p.at = end
	} else {
		return nil, p.unexpected("the word in is missing: write #foreach($item in $list)")
	}
	list, err := p.primary()
	if err != nil {
		return nil, err
	}
	if err := p.closing("foreach"); err != nil {
		return nil, err
	}
	body, err := p.body("foreach", start)
	return &foreach{slot: item.slot, list: list, body: body}, err
}

func (p *parser) define(start int) (node, error) {
	if err := p.open("define", "#define($name)"); err != nil {
		return nil, err
	}
	p.space()
	at := p.at
	name, err := p.reference()
	if err != nil {
		return nil, err
	}
	if name == nil || len(name.parts) > 0 {
		return nil, p.errorAt(at, "#define needs a variable: write #define($name)")
	}
	if err := p.closing("define"); err != nil {
		return nil, err
	}
	body, err := p.body("define", start)
	return &define{slot: name.slot, value: &defined{body: body, at: p.here(start)}}, err
}

// literal parses a #literal() ... #end block, whose text is output verbatim.
func (p *parser) literal(start int) (node, error) {
	if _, err := p.arguments(); err != nil {
		return nil, err
	}
	from := p.at
	if _, err := p.body("literal", start); err != nil {
		return nil, err
	}
	text := p.text[from:p.at]
	return literalText(text[:strings.LastIndexByte(text, '#')]), nil
}

// macro checks the syntax of a macro's definition, and drops the definition. API Gateway does not allow
// macros, so it prints a call as it is written.
func (p *parser) macro(start int) error {
	const example = "#macro(name $argument)"
	if err := p.open("macro", example); err != nil {
		return err
	}
	p.space()
	name, end := p.word(p.at)
	switch {
	case !p.names.macros[name]:
		return p.errorAt(p.at, "#macro needs a name: write %s", example)
	case directives[name]:
		return p.errorAt(p.at, "#%s is a directive: choose another name for the macro", name)
	}
	p.at = end
	for {
		for p.space(); p.peek(0) == ','; p.space() {
			p.at++
		}
		if p.peek(0) == ')' {
			break
		}
		at := p.at
		param, err := p.reference()
		if err != nil {
			return err
		}
		if param == nil || len(param.parts) > 0 {
			return p.errorAt(at, "the arguments of a macro are variables: write %s", example)
		}
	}
	if err := p.closing("macro"); err != nil {
		return err
	}
	at := p.here(start)
	p.names.doubts = append(p.names.doubts, &Error{
		int(at.line), int(at.column),
		"API Gateway has no macros, so #" + name + " is printed as it is written: repeat the text, or use #define",
	})
	_, err := p.body("macro", start)
	return err
}

// skipCall checks the syntax of a macro's call and moves past it. A call whose word begins with @ has a block.
func (p *parser) skipCall(word string, start int) error {
	_, err := p.arguments()
	if err == nil && strings.HasPrefix(word, "@") {
		_, err = p.body(word, start)
	}
	return err
}

// arguments reads values in parentheses, separated by blanks or commas, and the line
// break after them. There may be none.
func (p *parser) arguments() ([]expr, error) {
	start := p.at
	if p.space(); p.peek(0) != '(' {
		p.at = start
		return nil, nil
	}
	p.at++
	var args []expr
	for {
		for p.space(); p.peek(0) == ','; p.space() {
			p.at++
		}
		if p.peek(0) == ')' {
			p.at++
			p.lineEnd()
			return args, nil
		}
		if p.at == len(p.text) {
			return nil, p.errorAt(start, "the ( has no )")
		}
		arg, err := p.primary()
		if err != nil {
			return nil, err
		}
		args = append(args, arg)
	}
}
