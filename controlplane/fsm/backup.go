package fsm

import (
	"bufio"
	"io"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A backup is a raft snapshot that records when it was saved. The content of objects and functions may
// follow the snapshot, in a format that this package does not know.

// restoreStep is the unit by which the index jumps ahead when a cluster is restored, so that its versions
// do not overlap those of the lost cluster. It is a power of ten, so that versions after a restore are easy
// to recognize.
const restoreStep = 1_000_000_000

// RestoreIndex returns the first log index for a cluster that is restored from a backup taken at the index
// saved. A version should identify one write, so the result is far above any version
// that the lost cluster can have reached. That does not hold if another cluster was restored after the
// backup was taken.
func RestoreIndex(saved uint64) uint64 { return (saved/restoreStep + 2) * restoreStep }

// FirstIndex returns the result of RestoreIndex with which the cluster began that has now reached index. It returns 0
// for a cluster that was never restored.
func FirstIndex(index uint64) uint64 { return index / restoreStep * restoreStep }

// Save writes a backup of the View. If content is not nil, Save calls it to write the data that follows the
// state.
func Save(w io.Writer, v *state.View, at time.Time, content func(io.Writer) error) error {
	header := &statev1.RaftSnapshotHeader{Index: v.Index(), SavedUnixNano: at.UnixNano()}
	if content == nil {
		return write(w, v, header)
	}
	header.Format = formatWithContent
	if err := write(w, v, header); err != nil {
		return err
	}
	return content(w)
}

// Load reads and checks the state in a backup.
func Load(r io.Reader) (v *state.View, saved time.Time, err error) {
	return LoadWithContent(r, func(io.Reader) error { return nil })
}

// LoadWithContent is like Load. If the backup also contains the files of S3 objects and functions, it calls
// content to read them from the rest of the stream.
func LoadWithContent(r io.Reader, content func(io.Reader) error) (v *state.View, saved time.Time, err error) {
	store := state.New()
	in := bufio.NewReaderSize(r, batchBytes)
	header, err := read(in, store)
	if err == nil && header.GetFormat() == formatWithContent {
		err = content(in)
	}
	if err != nil {
		return nil, time.Time{}, err
	}
	if nano := header.GetSavedUnixNano(); nano != 0 {
		saved = time.Unix(0, nano)
	}
	return store.View(), saved, nil
}

// WriteRestored writes the View as the first raft snapshot of a restored cluster, which
// begins at an index from RestoreIndex.
func WriteRestored(w io.Writer, v *state.View, index uint64) error {
	return write(w, v, &statev1.RaftSnapshotHeader{Index: index})
}
