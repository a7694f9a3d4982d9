package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane"
	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/file/durable"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type snapshotCmd struct {
	Save    snapshotSaveCmd    `cmd:"" help:"Save the state of a running cluster, or of a stopped node's data directory."`
	Rotate  snapshotRotateCmd  `cmd:"" help:"Save a backup into a directory, and delete the oldest backups there."`
	Inspect snapshotInspectCmd `cmd:"" help:"Verify a saved state, and summarize its contents."`
	Restore snapshotRestoreCmd `cmd:"" help:"Create the data of a new cluster from a saved state."`
}

// standardStream as a file name means standard input or output.
const standardStream = "-"

type snapshotSaveCmd struct {
	cli.Client
	File string `arg:"" help:"File to write; - is standard output. An existing file is replaced when the new one is complete."`
	Data string `help:"Read the data directory of a stopped node instead of asking the cluster." placeholder:"DIR"`
	ID   string `help:"Id of that node. If the directory contains several nodes, the default is the node with the newest state." placeholder:"ID"`
}

// Help is shown by `postern admin snapshot save --help`.
func (snapshotSaveCmd) Help() string {
	return `Saves the cluster's whole state, including objects and the code of functions. Secret access keys in the file
are encrypted with pki/sealing.key from the nodes' data directories. Back up that key as well, together with ca.pem
and pki/ca.key.

Examples:
  postern admin snapshot save monday.snapshot
  postern admin snapshot save - | gzip > monday.snapshot.gz
  postern admin snapshot save rescued.snapshot --data /var/lib/postern

If no node has an intact copy of some content, the file is saved without that content, and the exit code is 1.

With --data, the command reads the disk of a node whose cluster is gone. Use the node that stopped last, because the
other nodes may lack writes.`
}

func (c *snapshotSaveCmd) Run(ctx context.Context, g *cli.Globals) error {
	if c.ID != "" && c.Data == "" {
		return cli.Usagef("--id: requires --data")
	}
	write := c.fromCluster
	if c.Data != "" {
		v, err := salvage(c.Data, c.ID)
		if err != nil {
			return err
		}
		dirs, err := contentDirs(c.Data)
		if err != nil {
			return err
		}
		write = func(_ context.Context, w io.Writer) error {
			return controlplane.BackUpStoppedCluster(w, v, time.Now(), dirs)
		}
	}
	if c.File == standardStream {
		return saveToStream(ctx, g.Stdout, write)
	}
	saved, err := replaceFile(c.File, func(f *os.File) (*savedState, error) {
		w := bufio.NewWriter(f)
		if err := errors.Join(write(ctx, w), w.Flush()); err != nil {
			return nil, err
		}
		// Read the file back, because a backup that cannot be read is useless.
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return nil, err
		}
		return readSaved(f, "")
	})
	if err != nil {
		return err
	}
	if err := saved.print(g, c.File, false); err != nil {
		return err
	}
	return saved.incomplete()
}

// saveToStream writes a backup to a stream, and verifies the backup while writing it.
func saveToStream(ctx context.Context, to io.Writer, write func(context.Context, io.Writer) error) error {
	r, w := io.Pipe()
	written := make(chan error, 1)
	go func() {
		out := bufio.NewWriter(io.MultiWriter(to, w))
		err := errors.Join(write(ctx, out), out.Flush())
		written <- err
		w.CloseWithError(err)
	}()
	saved, err := readSaved(r, "")
	r.CloseWithError(err)
	if err := cmp.Or(<-written, err); err != nil {
		return err
	}
	return saved.incomplete()
}

// contentDirs returns the content directories of all nodes in a data directory.
func contentDirs(data string) ([]string, error) {
	nodes, err := os.ReadDir(controlplane.DataDir(data, ""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var dirs []string
	for _, node := range nodes {
		dirs = append(dirs, controlplane.ContentDir(controlplane.DataDir(data, node.Name())))
	}
	return dirs, nil
}

func (c *snapshotSaveCmd) fromCluster(ctx context.Context, w io.Writer) error {
	client, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	stream, err := client.SaveSnapshot(ctx, &adminv1.SaveSnapshotRequest{})
	if err != nil {
		return err
	}
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := w.Write(part.GetData()); err != nil {
			return err
		}
	}
}

// salvage returns the state of the given node in a data directory or, if id is empty, the newest state of
// any node there.
func salvage(data, id string) (newest *state.View, err error) {
	nodes, err := controlplane.NodeIDsInDataDir(data)
	switch {
	case err != nil:
		return nil, err
	case len(nodes) == 0:
		return nil, fmt.Errorf("--data %s: the directory contains no node's data", data)
	case id != "" && !slices.Contains(nodes, id):
		return nil, cli.Usagef("--id %s: %s has only %s", id, data, strings.Join(nodes, ", "))
	case id != "":
		nodes = []string{id}
	}
	for _, node := range nodes {
		v, err := cluster.ReadStoppedNodeState(controlplane.DataDir(data, node))
		if err != nil {
			return nil, fmt.Errorf("node %s (--id selects another): %w", node, err)
		}
		if newest == nil || v.Index() > newest.Index() {
			newest = v
		}
	}
	return newest, nil
}

// replaceFile replaces a file atomically. It writes a temporary file first, so that an interruption leaves
// the existing file unchanged.
func replaceFile[T any](path string, write func(*os.File) (T, error)) (result T, err error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return result, fmt.Errorf("%s is a directory: name a file in it", path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.part")
	if err != nil {
		return result, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	result, err = write(f)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return result, err
	}
	if err = os.Rename(f.Name(), path); err != nil {
		return result, err
	}
	return result, durable.SyncFolder(filepath.Dir(path))
}

// savedState is a backup that was read from a file, with its size in bytes.
type savedState struct {
	*controlplane.Backup
	bytes int64
}

// openSaved reads and checks a backup. It stores the content in the directory into, unless that is empty.
func openSaved(file, into string) (*savedState, error) {
	if file == standardStream {
		return readSaved(os.Stdin, into)
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	saved, err := readSaved(f, into)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return saved, nil
}

func readSaved(r io.Reader, into string) (*savedState, error) {
	in := &countedReader{Reader: r}
	backup, err := controlplane.LoadBackup(in, into)
	if err != nil {
		return nil, err
	}
	return &savedState{backup, in.read}, nil
}

// incomplete returns an error if the backup lacks content files that its records refer to.
func (s *savedState) incomplete() error {
	missing := s.Missing()
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("the backup was saved, but is incomplete: %s. Start the nodes that are down, or save from another node's directory; "+
		"if no node has a copy, upload the content again or delete its records", describeMissing(missing))
}

// describeMissing returns a message that lists the first few resources whose content files are missing.
func describeMissing(owners []string) string {
	const shown = 5
	if len(owners) > shown {
		owners = append(owners[:shown:shown], fmt.Sprintf("and %d more", len(owners)-shown))
	}
	return "content is missing for " + strings.Join(owners, ", ")
}

type countedReader struct {
	io.Reader
	read int64
}

func (c *countedReader) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.read += int64(n)
	return n, err
}

func (s *savedState) print(g *cli.Globals, file string, details bool) error {
	records := map[string]int{}
	total := 0
	for r := range s.View.Records() {
		records[state.TypeName(r.GetKey().GetType())]++
		total++
	}
	saved := ""
	if !s.Saved.IsZero() {
		saved = cli.Timestamp(s.Saved)
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{
			"version":         s.View.Index(),
			"saved":           saved,
			"bytes":           s.bytes,
			"records":         records,
			"content_files":   s.Files(),
			"missing_content": s.Missing(),
		})
		return nil
	}
	cli.Fprintf(g.Stdout, "%s: version %d of %s, %d records, %d bytes\n", file, s.View.Index(), saved, total, s.bytes)
	if details {
		rows := [][]string{{"RECORD", "NUMBER"}}
		for _, kind := range slices.Sorted(maps.Keys(records)) {
			rows = append(rows, []string{kind, fmt.Sprint(records[kind])})
		}
		cli.Table(g.Stdout, rows)
		if s.Files() > 0 {
			cli.Fprintf(g.Stdout, "content of objects and functions: %s\n", cli.Counted(s.Files(), "file"))
		}
		if missing := s.Missing(); len(missing) > 0 {
			cli.Fprintln(g.Stdout, describeMissing(missing))
		}
	}
	return nil
}

type snapshotInspectCmd struct {
	File string `arg:"" help:"File that postern admin snapshot save wrote; - is standard input."`
}

func (snapshotInspectCmd) Help() string {
	return "Reads the whole file and verifies its checksums. If the file is damaged, the error says where.\n\nExample:\n  postern admin snapshot inspect monday.snapshot"
}

func (c *snapshotInspectCmd) Run(_ context.Context, g *cli.Globals) error {
	saved, err := openSaved(c.File, "")
	if err != nil {
		return err
	}
	return saved.print(g, c.File, true)
}
