package sandbox

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/pattern"
)

// checkout is a clone, a worktree or a submodule. Scripts often ask Git for its commit or its root.
type checkout struct {
	// from is the real .git, and to is its copy.
	from, to string
	// gitDir contains HEAD and the index, and commonDir contains the objects and the settings. Both are real paths,
	// which differ only for a worktree.
	gitDir, commonDir string
}

// borrowed lists the parts of a repository that are not copied with it. The copy reads the real objects, and each
// worktree and submodule adds its own directory.
var borrowed = map[string]bool{"objects": true, "lfs": true, "modules": true, "worktrees": true}

// addCheckout lists the repository that a directory, a file or a link named .git stands for.
func (c *copier) addCheckout(ctx context.Context, from, to string) error {
	k := checkout{from: from, to: to}
	k.gitDir = readPointer(from, resolve(from))
	k.commonDir = readPointer(filepath.Join(k.gitDir, "commondir"), k.gitDir)
	if !exists(filepath.Join(k.gitDir, "HEAD")) {
		return nil
	}
	c.checkouts = append(c.checkouts, k)
	return errors.Join(
		c.addDirectory(ctx, k.commonDir, c.copyOf(k.commonDir), borrowed),
		c.addDirectory(ctx, k.gitDir, c.copyOf(k.gitDir), borrowed),
	)
}

// readPointer returns the directory that a file names, or the fallback if there is no such file.
func readPointer(file, fallback string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return fallback
	}
	return resolve(absolute(filepath.Dir(file), strings.TrimSpace(strings.TrimPrefix(string(text), "gitdir:"))))
}

// detach makes a copied repository refer only to other copies.
func (c *copier) detach(k checkout) error {
	gitDir := c.copyOf(k.gitDir)
	commonDir := c.copyOf(k.commonDir)
	files := map[string]string{filepath.Join(commonDir, "objects", "info", "alternates"): filepath.Join(k.commonDir, "objects")}
	if k.to != gitDir {
		files[k.to] = "gitdir: " + gitDir
	}
	if gitDir != commonDir {
		files[filepath.Join(gitDir, "commondir")] = commonDir
		files[filepath.Join(gitDir, "gitdir")] = k.to
	}
	for name, line := range files {
		if err := writeFile(name, line+"\n"); err != nil {
			return err
		}
	}
	return errors.Join(detachSettings(filepath.Join(commonDir, "config")), detachSettings(filepath.Join(gitDir, "config.worktree")))
}

// escapingSetting matches the settings that name the real checkout, or that take precedence over noPushURL.
var escapingSetting = pattern.Lazy(`(?im)^[ \t]*(worktree|pushurl|pushinsteadof)[ \t]*=.*$`)

const (
	// noPushURL is put before the URL of every push. It makes Git call noPushHelper.
	noPushURL    = "postern-check::"
	noPushHelper = "git-remote-postern-check"
)

// detachSettings changes a copied file of Git's settings, if it exists. Remotes can then be read, but not written.
func detachSettings(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return ignoreUnreadable(err)
	}
	kept := escapingSetting().ReplaceAll(text, nil)
	return writeFile(file, fmt.Sprintf("%s\n[url %q]\n\tpushInsteadOf = \"\"\n", kept, noPushURL))
}

// repositoryVariables name the real repository when a Git hook runs the check.
var repositoryVariables = []string{"GIT_DIR", "GIT_WORK_TREE", "GIT_COMMON_DIR", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY"}

// refusePushes covers the repositories that the command clones, too.
func (s *Sandbox) refusePushes() error {
	s.env.DeletePrefixes(repositoryVariables...)
	// The variable is usually unset, which counts as 0.
	count, _ := strconv.Atoi(s.env["GIT_CONFIG_COUNT"])
	s.env[fmt.Sprint("GIT_CONFIG_KEY_", count)] = "url." + noPushURL + ".pushInsteadOf"
	s.env[fmt.Sprint("GIT_CONFIG_VALUE_", count)] = ""
	s.env["GIT_CONFIG_COUNT"] = strconv.Itoa(count + 1)
	return writeScript(s.path("bin", noPushHelper),
		"echo 'postern check: git push would change a real repository: leave that step out' >&2\nexit 1")
}

// ignoredPaths returns the files and directories that Git ignores in all checkouts.
func (c *copier) ignoredPaths(ctx context.Context) map[string]bool {
	env := clientenv.Parse(os.Environ())
	env.DeletePrefixes(repositoryVariables...)
	// With --project, the project may be only a part of a checkout.
	dirs := map[string]bool{c.Project: true}
	for _, k := range c.checkouts {
		dirs[filepath.Dir(k.from)] = true
	}
	ignored := map[string]bool{}
	for dir := range dirs {
		list := exec.CommandContext(ctx, "git", "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory")
		list.Dir = dir
		list.Env = env.List()
		// Without Git or a repository, nothing is ignored.
		names, _ := list.Output()
		for name := range strings.SplitSeq(string(names), "\x00") {
			if name != "" {
				ignored[filepath.Join(dir, name)] = true
			}
		}
	}
	return ignored
}
