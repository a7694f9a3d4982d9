package admin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
)

const (
	// seriesLayout is the time layout of the names in a series of backups, which sort by age.
	seriesLayout = "postern-20060102T150405Z.snapshot"
	// latestLink is the name of the symbolic link to the newest complete backup of a series.
	latestLink = "latest.snapshot"
)

type snapshotRotateCmd struct {
	cli.Client
	Dir  string `arg:"" type:"existingdir" help:"Directory of the backups."`
	Keep int    `default:"14" help:"Number of backups to keep, including the new backup."`
}

// Help is shown by `postern admin snapshot rotate --help`.
func (snapshotRotateCmd) Help() string {
	return `Saves a backup as snapshot save does, under a name such as postern-20270131T020000Z.snapshot, and points the symbolic
link latest.snapshot to it. It then deletes the oldest files with such names. If the backup fails or is incomplete, the
link and the older backups stay as they are. Run only one such command at a time in a directory.

Example:
  postern admin snapshot rotate /var/backups/postern --keep 30`
}

func (c *snapshotRotateCmd) Run(ctx context.Context, g *cli.Globals) error {
	if c.Keep < 1 {
		return cli.Usagef("--keep %d: must be at least 1", c.Keep)
	}
	// Free the space of interrupted backups first, because it may be what the new backup lacks.
	if err := removePartialBackups(c.Dir); err != nil {
		return err
	}
	name := time.Now().UTC().Format(seriesLayout)
	save := snapshotSaveCmd{Client: c.Client, File: filepath.Join(c.Dir, name)}
	if err := save.Run(ctx, g); err != nil {
		return err
	}
	if err := linkLatest(c.Dir, name); err != nil {
		// Some network file systems have no symbolic links.
		cli.Fprintf(g.Stderr, "warning: %s was not updated: %v\n", latestLink, err)
	}
	kept, err := pruneBackups(c.Dir, name, c.Keep)
	if err != nil {
		return err
	}
	cli.Fprintf(g.Stderr, "backups in %s: %s\n", c.Dir, strings.Join(kept, " "))
	return nil
}

func isInSeries(name string) bool {
	_, err := time.Parse(seriesLayout, name)
	return err == nil
}

// removePartialBackups deletes the temporary files that replaceFile has left for the backups of a series.
func removePartialBackups(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		name := f.Name()
		if strings.HasSuffix(name, ".part") && isInSeries(name[:min(len(name), len(seriesLayout))]) {
			if err := os.Remove(filepath.Join(dir, name)); err != nil {
				return fmt.Errorf("delete an interrupted backup: %w", err)
			}
		}
	}
	return nil
}

func linkLatest(dir, name string) error {
	link := filepath.Join(dir, latestLink)
	temporary := link + ".new"
	if err := os.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.Symlink(name, temporary); err != nil {
		return err
	}
	return os.Rename(temporary, link)
}

// pruneBackups deletes the oldest backups of a series until keep are left, and returns their names. It never deletes
// newest, whose name sorts first if the clock has gone back.
func pruneBackups(dir, newest string, keep int) ([]string, error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var older []string
	for _, f := range files {
		if isInSeries(f.Name()) && f.Name() != newest {
			older = append(older, f.Name())
		}
	}
	excess := max(0, len(older)-(keep-1))
	for _, name := range older[:excess] {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			return nil, fmt.Errorf("delete an old backup: %w", err)
		}
	}
	return slices.Concat(older[excess:], []string{newest}), nil
}
