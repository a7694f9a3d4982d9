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
	"github.com/posternhq/postern/controlplane"
	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/file/durable"
	"github.com/posternhq/postern/internal/pki"
)

type snapshotRestoreCmd struct {
	File  string   `arg:"" help:"File that postern admin snapshot save wrote; - is standard input."`
	Data  string   `required:"" help:"Data directory of the new node." placeholder:"DIR"`
	ID    string   `default:"n1" help:"Id of the new node."`
	Peers []string `help:"Initial voters with their gRPC addresses, as in postern server. By default the node starts alone, and others join it." placeholder:"ID=HOST:PORT"`
	Keys  string   `help:"The old nodes' --keys directory, such as keys/node, or their data directory if they had no --keys. Its keys, and any content that the backup lacks, are copied to the new node." placeholder:"DIR" type:"existingdir"`
	Seen  uint64   `help:"Begin above this version, such as the last version of an earlier restore." placeholder:"VERSION"`

	MaxStaleness time.Duration `help:"Confirm in advance that the old nodes have stopped permanently, and that every edge and DNS server has a --max-staleness of at most this time. Waits then block for this long, and need no postern admin places confirm. Use the same value on all nodes." placeholder:"DURATION"`
}

// Help is shown by `postern admin snapshot restore --help`.
func (snapshotRestoreCmd) Help() string {
	return fmt.Sprintf(`Starts a new cluster from a saved state, after the old cluster is lost or to undo an otherwise irreversible change.
Stop all old nodes first, and never start them again.

Examples:
  postern admin snapshot restore monday.snapshot --data /var/lib/postern --keys /old/data
  postern server --id n1 --data /var/lib/postern
  postern admin places confirm

  # three nodes at once: run this with the same file, --peers and --max-staleness on each, with its own --id
  postern admin snapshot restore monday.snapshot --data /var/lib/postern --id n2 \
    --peers n1=10.20.1.10:4781,n2=10.20.2.10:4781,n3=10.20.3.10:4781

The data directory needs the old cluster's ca.pem, pki/ca.key and pki/sealing.key. Without them, access keys do not
work, and edges and DNS servers do not trust the new nodes. Copy the files yourself, or use --keys. The new cluster's
versions begin at %d or more. Edges and DNS servers follow the latest restore as soon as they reach it.

The new cluster cannot know which edges and DNS servers still serve the old configuration. No postern wait succeeds
until you have checked that, and have run postern admin places confirm.

Two restored clusters can use the same version numbers. To prevent that, pass the last version of the earlier cluster
with --seen.`, fsm.RestoreIndex(0))
}

func (c *snapshotRestoreCmd) Run(_ context.Context, g *cli.Globals) error {
	if c.MaxStaleness != 0 && c.MaxStaleness < time.Millisecond {
		return cli.Usagef("--max-staleness %s: must be at least 1ms", c.MaxStaleness)
	}
	voters, err := cluster.ParseServers(c.Peers)
	if err != nil {
		return cli.Usagef("--peers %w", err)
	}
	if len(voters) == 0 {
		voters = []cluster.Server{{ID: c.ID, Address: "127.0.0.1:4781"}}
	}
	if !slices.ContainsFunc(voters, func(s cluster.Server) bool { return s.ID == c.ID }) {
		return cli.Usagef("--peers: must include node %s (--id)", c.ID)
	}
	if nodes, err := controlplane.NodeIDsInDataDir(c.Data); err != nil {
		return err
	} else if len(nodes) > 0 && len(c.Peers) == 0 {
		return fmt.Errorf("--data %s: has the data of %s already: choose another directory, or move the directory %s away",
			c.Data, strings.Join(nodes, ", "), controlplane.DataDir(c.Data, ""))
	}
	dir := controlplane.DataDir(c.Data, c.ID)
	// Extract the content into a staging directory, so that the node's directory appears only once it is
	// complete.
	staging := dir + ".content"
	// Remove any staging directory that an interrupted restore has left behind.
	if err := os.RemoveAll(staging); err != nil {
		return err
	}
	defer os.RemoveAll(staging)
	saved, err := c.load(staging)
	if err != nil {
		return err
	}
	if c.Keys != "" {
		if err := pki.CopyKeys(c.Data, c.Keys); err != nil {
			return fmt.Errorf("--keys: %w (if the old nodes ran with --keys, name that directory, such as keys/node)", err)
		}
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return err
	}
	opts := cluster.RestoreOptions{Seen: c.Seen, MaxStaleness: c.MaxStaleness}
	index, err := cluster.Restore(dir, c.ID, voters, saved.View, opts, func(building string) error {
		if saved.Files() == 0 {
			return nil
		}
		return os.Rename(staging, controlplane.ContentDir(building))
	})
	if err != nil {
		return err
	}
	for _, made := range []string{filepath.Dir(dir), filepath.Join(c.Data, "pki")} {
		if err := durable.Adopt(made); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("give the files to the owner of %s: %w", c.Data, err)
		}
	}
	c.warnOfOldProcesses(g, time.Duration(saved.View.UnlistedBound(c.MaxStaleness.Milliseconds()))*time.Millisecond)
	missing := pki.Missing(c.Data)
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{
			"folder":          dir,
			"version":         index,
			"saved_version":   saved.View.Index(),
			"missing_keys":    append([]string{}, missing...),
			"missing_content": saved.Missing(),
		})
		return nil
	}
	cli.Fprintf(g.Stdout, "restored version %d as version %d in %s\n", saved.View.Index(), index, dir)
	if lost := saved.Missing(); len(lost) > 0 {
		cli.Fprintf(g.Stdout, "The backup is incomplete: %s. Upload it again, or copy nodes/ID/objects of an old node into the new directory.\n", describeMissing(lost))
	}
	if len(missing) > 0 {
		cli.Fprintf(g.Stdout,
			"Before you start the node, copy from an old node's keys/node or data directory (--keys does it): %s\n",
			strings.Join(missing, ", "))
	}
	return nil
}

// warnOfOldProcesses explains what the waits of the restored cluster need. bound is the time after which its
// placeholder expires, or 0.
func (c *snapshotRestoreCmd) warnOfOldProcesses(g *cli.Globals, bound time.Duration) {
	cli.Fprintf(g.Stderr, "warning: until they reach a new node, edges and DNS servers serve the old cluster's configuration.\n")
	if bound > 0 {
		cli.Fprintf(g.Stderr, "Waits block for the cluster's first %v. They then assume that the old nodes have stopped permanently, "+
			"and that no edge or DNS server has a longer --max-staleness.\n", bound)
		return
	}
	if c.MaxStaleness > 0 {
		cli.Fprintf(g.Stderr, "--max-staleness has no effect, because the saved cluster was itself waiting for a confirmation.\n")
	}
	cli.Fprintf(g.Stderr, "No wait succeeds without your confirmation: %s\n", progress.ConfirmFix)
}

// load reads the backup, and stores the files of its S3 objects and functions in the directory into.
// Backups in formats before 4 do not contain these files, so load copies missing files from the old
// cluster's data directory (--keys).
func (c *snapshotRestoreCmd) load(into string) (*savedState, error) {
	saved, err := openSaved(c.File, into)
	if err != nil || c.Keys == "" || len(saved.Missing()) == 0 {
		return saved, err
	}
	dirs, err := contentDirs(c.Keys)
	if err != nil {
		return nil, fmt.Errorf("--keys: %w", err)
	}
	return saved, saved.Complete(into, dirs)
}
