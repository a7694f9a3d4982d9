package cluster

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// snapshotReader lists and opens the files of a raft.FileSnapshotStore. That store cannot be used on a read-only mount,
// because its constructor writes a file. A snapshotReader cannot create snapshots.
type snapshotReader struct {
	raft.SnapshotStore
	dir string
}

// readSnapshots is like OpenSnapshots, but writes nothing.
func readSnapshots(dir string) raft.SnapshotStore {
	snapshots := filepath.Join(dir, "snapshots")
	return checksummedSnapshotStore{snapshotReader{dir: snapshots}, snapshots}
}

// storedMeta is the content of a snapshot's meta.json.
type storedMeta struct {
	raft.SnapshotMeta
	CRC []byte
}

func (s snapshotReader) readMeta(id string) (*storedMeta, error) {
	text, err := os.ReadFile(filepath.Join(s.dir, id, "meta.json"))
	if err != nil {
		return nil, err
	}
	meta := &storedMeta{}
	return meta, json.Unmarshal(text, meta)
}

// List implements raft.SnapshotStore. Like raft, it omits unfinished snapshots and those with unreadable metadata.
func (s snapshotReader) List() (all []*raft.SnapshotMeta, err error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		if meta, err := s.readMeta(entry.Name()); err == nil && !strings.HasSuffix(entry.Name(), ".tmp") {
			all = append(all, &meta.SnapshotMeta)
		}
	}
	slices.SortFunc(all, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return all, nil
}

// Open implements raft.SnapshotStore.
func (s snapshotReader) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, err := s.readMeta(id)
	if err != nil {
		return nil, nil, err
	}
	file, err := os.Open(filepath.Join(s.dir, id, "state.bin"))
	if err != nil {
		return nil, nil, err
	}
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	_, err = io.Copy(sum, file)
	if err == nil && !bytes.Equal(sum.Sum(nil), meta.CRC) {
		err = errors.New("CRC mismatch")
	}
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return &meta.SnapshotMeta, file, nil
}
