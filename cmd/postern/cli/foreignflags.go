package cli

import (
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/internal/pattern"
)

// foreignFlags maps flags that users know from other programs to Postern's flag for the same purpose.
var foreignFlags = map[string]struct{ name, usage string }{
	"json":         {name: "output", usage: "-o json"},
	"endpoint-url": {name: "api", usage: "--api URL, or set AWS_ENDPOINT_URL"},
}

var unknownFlag = pattern.Lazy(`^unknown flag --([a-z-]+)`)

// explainForeignFlag replaces the parser's error about a flag of another program with an error that names Postern's
// flag, unless the selected command lacks that flag. parsed may be nil.
func explainForeignFlag(err error, parsed *kong.Context) error {
	match := unknownFlag().FindStringSubmatch(err.Error())
	if match == nil || parsed == nil {
		return err
	}
	own, known := foreignFlags[match[1]]
	switch {
	case !known:
	case slices.ContainsFunc(parsed.Flags(), func(f *kong.Flag) bool { return f.Name == own.name }):
		return fmt.Errorf("%s: use %s", match[0], own.usage)
	case parsed.Selected() == nil:
		return fmt.Errorf("%s: after the command, use %s", match[0], own.usage)
	}
	return err
}
