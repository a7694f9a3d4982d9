package template

import (
	"sort"

	"github.com/posternhq/postern/internal/pattern"
)

// A slot is a variable's index in the array of values that a rendering uses. The predefined variables, such
// as $input, occupy the first slots.
const (
	slotInput = iota
	slotContext
	slotVariables
	slotUtil
	slotForeach
	slotCount
	slotHasNext
)

var builtin = []string{"input", "context", "stageVariables", "util", "foreach", "velocityCount", "velocityHasNext"}

// names holds a template's variable names, line offsets and warnings during parsing. The template's
// parser shares it with the nested parsers for its double-quoted strings.
type names struct {
	// slots maps each variable name to the variable's index in the array of values used during rendering.
	slots map[string]int
	// macros contains the names in the template's #macro directives.
	macros map[string]bool
	lines  []int // offsets at which lines begin
	doubts []*Error
}

var macroName = pattern.Lazy(`#(?:macro|\{macro\})\s*\(\s*([A-Za-z_][A-Za-z0-9_]*)`)

func newNames(text string) *names {
	n := &names{slots: make(map[string]int), macros: make(map[string]bool), lines: []int{0}}
	for i, name := range builtin {
		n.slots[name] = i
	}
	for _, m := range macroName().FindAllStringSubmatch(text, -1) {
		n.macros[m[1]] = true
	}
	for i := range len(text) {
		if text[i] == '\n' {
			n.lines = append(n.lines, i+1)
		}
	}
	return n
}

func (n *names) slot(name string) int {
	i, ok := n.slots[name]
	if !ok {
		i = len(n.slots)
		n.slots[name] = i
	}
	return i
}

// position is a place in a template, for errors.
type position struct{ line, column int32 }

func (n *names) position(offset int) position {
	line := sort.SearchInts(n.lines, offset+1)
	return position{int32(line), int32(offset - n.lines[line-1] + 1)}
}
