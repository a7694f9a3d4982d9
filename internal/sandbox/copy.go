package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/pattern"
)

// isTooWide reports whether a directory is the root, or contains the home directory.
func isTooWide(dir, home string) bool {
	return filepath.Dir(dir) == dir || home != "" && contains(dir, resolve(home))
}

// findProject returns the directory to copy.
func findProject(dir, given, home string) (string, error) {
	project := dir
	if given != "" {
		project = resolve(absolute(dir, given))
	} else {
		for parent := dir; !isTooWide(parent, home); parent = filepath.Dir(parent) {
			if exists(filepath.Join(parent, ".git")) {
				project = parent
				break
			}
		}
	}
	if !contains(project, dir) {
		return "", fmt.Errorf("--project %s does not contain the working directory", given)
	}
	if isTooWide(project, home) {
		return "", fmt.Errorf("the command runs in a copy of the project, and %s contains your home directory: "+
			"change to the project's directory", project)
	}
	return project, nil
}

func (s *Sandbox) copyProject(ctx context.Context, c *copier) error {
	usesAssembly := slices.ContainsFunc(s.command, func(word string) bool { return strings.Contains(word, "cdk.out") })
	c.skip = func(path string) bool {
		name := filepath.Base(path)
		return isState(name) || name == ".terraform" || name == ".terragrunt-cache" || name == "cdk.out" && !usesAssembly ||
			s.mayHoldCredentials(path)
	}
	if err := c.add(ctx, s.Project, s.Copy); err != nil {
		return err
	}
	if err := c.trim(ctx, s.original(s.dir)); err != nil {
		return err
	}
	if err := c.write(ctx); err != nil {
		return err
	}
	if edited := int(c.edited.Load()); edited > 0 {
		fmt.Fprintf(c.log, "AWS keys were replaced in %s of the copy.\n", wording.Counted(edited, "file"))
	}
	return s.hookPackages(c.entries)
}

// awsToolFile matches the names under which AWS's tools and their users store settings, keys and tokens in .aws.
var awsToolFile = pattern.Lazy(`(?i)^(config($|[._~-])|(cli|sso|login|boto|amazonq)$)|cred|cache|token|session|\.(csv|pem|key|ini)$`)

// mayHoldCredentials reports whether a path is a directory .aws that is not the project's own, or is a file of AWS's
// tools in such a directory. Projects also keep deployment files there, such as task-definition.json.
func (l *layout) mayHoldCredentials(path string) bool {
	if filepath.Base(path) == ".aws" {
		return !contains(l.Project, path) || resolve(path) != path
	}
	_, below, found := strings.Cut(filepath.ToSlash(strings.TrimPrefix(path, l.Project)), "/.aws/")
	return found && contains(l.Project, path) && awsToolFile().MatchString(below)
}

// isState reports whether a file or a directory is named like Terraform's state, its backups or its workspaces.
func isState(name string) bool {
	return strings.HasSuffix(name, ".tfstate") || strings.Contains(name, ".tfstate.")
}

// isDependency reports whether a path belongs to installed packages.
func isDependency(path string) bool {
	return strings.Contains(path, "node_modules") || strings.Contains(path, "site-packages")
}

const (
	copyWorkers = 8
	// batchSize keeps the workers in different directories, so that they do not wait for each other in the kernel.
	batchSize = 64
	// maxEditedBytes is the size above which a file is copied as it is.
	maxEditedBytes = 4 << 20
)

// write creates the listed entries.
func (c *copier) write(ctx context.Context) error {
	workers, failed := errgroup.WithContext(ctx)
	workers.SetLimit(copyWorkers)
	for done := 0; done < len(c.entries) && failed.Err() == nil; done += batchSize {
		workers.Go(func() error { return c.writeBatch(failed, c.entries[done:min(done+batchSize, len(c.entries))]) })
	}
	if err := cmp.Or(workers.Wait(), ctx.Err()); errors.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w: the copy needs %d MiB, so set TMPDIR to a larger disk", err, c.size()>>20)
	} else if err != nil {
		return err
	}
	for _, k := range c.checkouts {
		if err := c.detach(k); err != nil {
			return err
		}
	}
	for _, e := range c.entries {
		if err := overrideBackend(e.to); err != nil {
			return err
		}
	}
	return nil
}

func (c *copier) writeBatch(ctx context.Context, batch []entry) error {
	for _, e := range batch {
		err := c.writeEntry(e)
		if errors.Is(err, fs.ErrNotExist) {
			// Another worker has yet to create the directory.
			err = errors.Join(makeDirectory(filepath.Dir(e.to)), c.writeEntry(e))
		}
		// An entry exists if a link in an earlier copy had the same target.
		if err != nil && !errors.Is(err, fs.ErrExist) || ctx.Err() != nil {
			return err
		}
		if done := c.progress.written.Add(1); c.progress.isDue() {
			fmt.Fprintf(c.log, "Copying: %d of %d files.\n", done, len(c.entries))
		}
	}
	return nil
}

// makeDirectory uses the usual mode, which archives record. The sandbox's root is private.
func makeDirectory(path string) error { return os.MkdirAll(path, 0o755) }

func (c *copier) writeEntry(e entry) error {
	switch e.mode.Type() {
	case fs.ModeDir:
		return makeDirectory(e.to)
	case fs.ModeSymlink:
		return os.Symlink(e.target, e.to)
	}
	in, err := os.Open(e.from)
	if err != nil {
		return ignoreUnreadable(err)
	}
	defer in.Close()
	out, err := os.OpenFile(e.to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, e.mode.Perm()|0o200)
	if err != nil {
		return err
	}
	if err := errors.Join(c.copyContent(out, in, e), out.Close()); err != nil {
		return err
	}
	// Build tools compare these times.
	return os.Chtimes(e.to, e.modified, e.modified)
}

func (c *copier) copyContent(out, in *os.File, e entry) error {
	if c.isVerbatim || e.size > maxEditedBytes || isDependency(strings.TrimPrefix(e.from, c.Project)) {
		_, err := io.Copy(out, in)
		return err
	}
	content, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	if replaced := c.secrets.replaceInFile(string(content)); replaced != string(content) {
		c.edited.Add(1)
		content = []byte(c.profiles.insertKeys(replaced))
	}
	if name := filepath.Base(e.from); name == "cdk.json" || name == "cdk.context.json" {
		return writeWithoutLookups(out, content)
	}
	_, err = out.Write(content)
	return err
}

// progress paces the reports of a long copy. It is safe for concurrent use.
type progress struct {
	written atomic.Int64
	ticks   <-chan time.Time
}

const progressInterval = 2 * time.Second

func (p *progress) isDue() bool {
	select {
	case <-p.ticks:
		return true
	default:
		return false
	}
}

// writeFile replaces a file, without following a link that has its name.
func writeFile(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	if err := os.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(name, []byte(text), 0o600)
}
