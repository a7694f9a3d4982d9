package cli

import (
	"fmt"
	"os"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
)

// checkPasted returns an error if one of Postern's own arguments contains a Unicode character that only
// looks like the expected ASCII character, such as an en dash in an ID. The arguments of a program that the
// command runs are not checked.
func checkPasted(args []string, command *kong.Node) error {
	for _, p := range command.Positional {
		if p.Passthrough {
			args = args[:max(0, len(args)-p.Target.Len())]
		}
	}
	if end := slices.Index(args, "--"); end >= 0 {
		args = args[:end]
	}
	return describePasted(args, lookalike.Misplaced)
}

// explainPasted adds a hint to a command's error if an argument contains a Unicode character that looks
// like an ASCII character.
func explainPasted(err error, args []string) error {
	if pasted := describePasted(args, lookalike.Find); pasted != nil {
		return fmt.Errorf("%w\n%w", err, pasted)
	}
	return err
}

// describePasted returns an error about the first argument in which find reports a lookalike. It
// skips the names of existing files, which can contain any character.
func describePasted(args []string, find func(string) (lookalike.Char, bool)) error {
	for _, arg := range args {
		c, found := find(arg)
		if !found {
			continue
		}
		if _, err := os.Lstat(arg); err == nil {
			continue
		}
		_, column := c.Position(arg)
		return fmt.Errorf("character %d of the argument %q is %s", column, arg, c)
	}
	return nil
}
