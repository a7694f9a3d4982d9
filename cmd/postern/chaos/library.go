package chaos

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/experiments"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/file/textfile"
)

// libraryDirs lists the directory prefixes that may precede the name of a built-in experiment.
var libraryDirs = []string{".", "chaos/experiments"}

// load returns the text of the experiment that an argument names. A file takes precedence over
// an experiment of the library with the same name.
func load(arg string) ([]byte, error) {
	text, err := textfile.ReadRaw(arg)
	if err == nil {
		return text, nil
	}
	if info, statErr := os.Stat(arg); statErr == nil && !info.IsDir() {
		return nil, cli.Usagef("%w", err)
	}
	name := filepath.ToSlash(arg)
	if !slices.Contains(libraryDirs, path.Dir(name)) {
		return nil, cli.Usagef("%w", err)
	}
	if text, ok := experiments.Read(path.Base(name)); ok {
		return text, nil
	}
	return nil, cli.Usagef("%w\nThe built-in library has no experiment of that name either. It contains: %s",
		err, strings.Join(experiments.Names(), ", "))
}

type listCmd struct{}

// Help is shown by `postern chaos list --help`.
func (listCmd) Help() string {
	return `The library is built into the binary. Run an experiment by its name: postern chaos run NAME. To read or
edit one, print it with postern chaos show NAME. The JSON output also contains each description and YAML source.

Example:
  postern chaos list`
}

// libraryEntry describes one experiment in the output of chaos list.
type libraryEntry struct {
	Name        string `json:"name"`
	Title       string `json:"title"`
	Description string `json:"description"`
	Source      string `json:"source"`
}

func (listCmd) Run(g *cli.Globals) error {
	var entries []libraryEntry
	rows := [][]string{{"NAME", "TITLE"}}
	for _, name := range experiments.Names() {
		text, _ := experiments.Read(name)
		e, errs := experiment.Parse(text)
		if len(errs) > 0 {
			return fmt.Errorf("built-in experiment %s:%w", name, errs[0])
		}
		entries = append(entries, libraryEntry{Name: name, Title: e.Title, Description: e.Description, Source: string(text)})
		rows = append(rows, []string{name, e.Title})
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"experiments": entries})
		return nil
	}
	cli.Table(g.Stdout, rows)
	return nil
}

type showCmd struct {
	Name string `arg:"" help:"Name of a built-in experiment (see postern chaos list)."`
}

// Help is shown by `postern chaos show --help`.
func (showCmd) Help() string {
	return `Prints the experiment's YAML source. Save it, edit it, and run it with postern chaos run FILE.

Example:
  postern chaos show no-control-plane > mine.yaml`
}

func (c *showCmd) Run(g *cli.Globals) error {
	text, found := experiments.Read(c.Name)
	if !found {
		return cli.Usagef("no built-in experiment is named %q. The library contains: %s", c.Name, strings.Join(experiments.Names(), ", "))
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]string{"name": c.Name, "source": string(text)})
		return nil
	}
	cli.Fprintf(g.Stdout, "%s", cli.Lines(text))
	return nil
}
