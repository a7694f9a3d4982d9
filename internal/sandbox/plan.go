package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/internal/display/wording"
)

// copier copies directory trees, together with everything that their links lead to. It first lists all entries, so
// that it can refuse a copy that is too large before it writes anything.
type copier struct {
	*layout
	log     io.Writer
	secrets secrets
	// profiles contains the accounts for the keys that are replaced. It may be nil.
	profiles profiles
	// skip selects the paths to leave out. It may be nil.
	skip func(path string) bool
	// isVerbatim keeps contents and the targets of links. Terraform's providers have checksums, and link to a cache.
	isVerbatim bool

	entries []entry
	// listed contains the destinations of the entries.
	listed map[string]bool
	// linked lists the real paths outside of the project that were added because of a link.
	linked    []string
	checkouts []checkout
	progress  progress
	// edited counts the files in which keys were replaced.
	edited atomic.Int64
}

// entry is a directory, a file or a link to create.
type entry struct {
	from, to string
	mode     fs.FileMode
	size     int64
	modified time.Time
	// target is the content of a link.
	target string
}

func (l *layout) newCopier(log io.Writer, secrets secrets) *copier {
	c := &copier{layout: l, log: log, secrets: secrets, listed: map[string]bool{}}
	c.progress.ticks = time.Tick(progressInterval)
	return c
}

// copyOf returns the path that stands for a real path in the sandbox.
func (l *layout) copyOf(path string) string {
	if contains(l.Project, path) {
		return rebase(path, l.Project, l.Copy)
	}
	volume := filepath.VolumeName(path)
	return l.path("linked", strings.TrimSuffix(volume, ":"), path[len(volume):])
}

// original returns the user's path for a path in the copy.
func (l *layout) original(path string) string {
	if contains(l.Copy, path) {
		return rebase(path, l.Copy, l.Project)
	}
	return strings.TrimPrefix(path, l.path("linked"))
}

// add lists a file or a tree.
func (c *copier) add(ctx context.Context, from, to string) error {
	if c.listed[to] || from == c.Root || c.skip != nil && from != c.Project && c.skip(from) {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	c.listed[to] = true
	if c.progress.isDue() {
		fmt.Fprintf(c.log, "Listing the files to copy: %d so far.\n", len(c.entries))
	}
	info, err := os.Lstat(from)
	switch {
	case err != nil:
	case from == c.Project && to != c.Copy:
		// A link has led to a parent of the project.
		c.entries = append(c.entries, entry{from: from, to: to, mode: fs.ModeSymlink, target: c.Copy})
	case info.Name() == ".git":
		err = c.addCheckout(ctx, from, to)
	case info.IsDir():
		err = c.addDirectory(ctx, from, to, nil)
	case info.Mode()&fs.ModeSymlink != 0:
		err = c.addLink(ctx, from, to)
	case info.Mode().IsRegular():
		c.entries = append(c.entries, entry{from: from, to: to, mode: info.Mode(), size: info.Size(), modified: info.ModTime()})
	}
	return ignoreUnreadable(err)
}

// ignoreUnreadable drops the error for a file that the command could not have read in the project either.
func ignoreUnreadable(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (c *copier) addDirectory(ctx context.Context, from, to string, except map[string]bool) error {
	c.entries = append(c.entries, entry{from: from, to: to, mode: fs.ModeDir})
	children, err := os.ReadDir(from)
	for _, child := range children {
		if name := child.Name(); err == nil && !except[name] {
			err = c.add(ctx, filepath.Join(from, name), filepath.Join(to, name))
		}
	}
	return err
}

// addLink lists a link that leads to the copy of its target.
func (c *copier) addLink(ctx context.Context, from, to string) error {
	text, err := os.Readlink(from)
	if err != nil {
		return err
	}
	next := absolute(filepath.Dir(from), text)
	target, err := filepath.EvalSymlinks(from)
	if err != nil {
		// A write through a dangling link creates its target.
		target = filepath.Join(resolve(filepath.Dir(next)), filepath.Base(next))
	}
	link := entry{from: from, to: to, mode: fs.ModeSymlink, target: c.copyOf(target)}
	switch {
	case c.isVerbatim, !contains(c.Project, target) && isProgramOrDevice(target):
		link.target = target
	case contains(c.Project, target):
		// Git and archives record the text of a link.
		if contains(c.Project, next) && absolute(filepath.Dir(to), text) == c.copyOf(next) {
			link.target = text
		}
	case isTooWide(target, c.Home):
		fmt.Fprintf(c.log, "The link %s leads nowhere in the copy, because its target contains your home directory.\n", wording.Word(from))
	default:
		c.linked = append(c.linked, target)
		if parent := filepath.Dir(target); exists(parent) {
			c.entries = append(c.entries, entry{from: parent, to: c.copyOf(parent), mode: fs.ModeDir})
		}
		if err := c.add(ctx, target, link.target); err != nil {
			return err
		}
	}
	c.entries = append(c.entries, link)
	return nil
}

// isProgramOrDevice reports whether a link must keep its target. A compiled program, such as the interpreter of a Python
// environment, finds its libraries through the link.
func isProgramOrDevice(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	if !info.Mode().IsRegular() || !isExecutable(info.Mode()) {
		return info.Mode()&fs.ModeDevice != 0
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	const elf, machO, universalMachO = "\x7fELF", "\xcf\xfa\xed\xfe", "\xca\xfe\xba\xbe"
	// A file that cannot be read matches nothing.
	magic, _ := io.ReadAll(io.LimitReader(file, int64(len(elf))))
	return string(magic) == elf || string(magic) == machO || string(magic) == universalMachO
}

func isExecutable(mode fs.FileMode) bool { return mode&0o111 != 0 }
