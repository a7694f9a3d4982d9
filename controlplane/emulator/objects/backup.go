package objects

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
)

// fileHeader precedes each content file in a backup. A backup consists of the replicated state, then the
// files in ascending order of their SHA-256 digests, and finally an all-zero header. The digest verifies
// both the size and the bytes.
type fileHeader struct {
	Digest digest
	Size   int64
}

// Save writes a backup of the state v and of the content files, such as S3 objects, that its records refer
// to. It first fetches any file that this node lacks. A file is omitted if no reachable node has an intact
// copy; see Backup.Missing.
func (o *Objects) Save(ctx context.Context, w io.Writer, v *state.View, at time.Time) error {
	o.backups.Add(1)
	defer o.backups.Add(-1)
	return save(w, v, at, func(d digest) (*os.File, error) { return o.openContent(ctx, d) })
}

// SaveStopped is like Save, but takes the content from the directories of nodes that are not running.
func SaveStopped(w io.Writer, v *state.View, at time.Time, dirs []string) error {
	return save(w, v, at, func(d digest) (*os.File, error) { return openIn(dirs, d) })
}

// openIn opens the first intact copy of a content file that it finds in dirs.
func openIn(dirs []string, d digest) (*os.File, error) {
	for _, dir := range dirs {
		if file, err := (&folder{dir: dir}).open(d); err == nil {
			return file, nil
		}
	}
	return nil, os.ErrNotExist
}

func save(w io.Writer, v *state.View, at time.Time, open func(digest) (*os.File, error)) error {
	content := referenced(v).sorted()
	if len(content) == 0 {
		// There are no content files, so save only the state. Older versions of Postern can read such a
		// backup.
		return fsm.Save(w, v, at, nil)
	}
	return fsm.Save(w, v, at, func(w io.Writer) error {
		for _, d := range content {
			file, err := open(d)
			if err != nil {
				// Skip this file and save the rest. Loading the backup reports the missing content.
				continue
			}
			if err := errors.Join(writeFile(w, d, file), file.Close()); err != nil {
				return fmt.Errorf("save content %s: %w", d, err)
			}
		}
		return binary.Write(w, binary.BigEndian, fileHeader{})
	})
}

func writeFile(w io.Writer, d digest, file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if err := binary.Write(w, binary.BigEndian, fileHeader{d, info.Size()}); err != nil {
		return err
	}
	_, err = io.CopyN(w, file, info.Size())
	return err
}

// Backup is a backup that has been read and verified.
type Backup struct {
	View *state.View
	// Saved is the time of the backup, or zero if the backup does not record it.
	Saved time.Time
	files digests
}

// Load reads and verifies a backup. If the last argument names a directory, Load also stores the backup's
// content files there.
func Load(r io.Reader, into string) (*Backup, error) {
	b := &Backup{files: digests{}}
	var err error
	b.View, b.Saved, err = fsm.LoadWithContent(r, func(r io.Reader) error { return b.readFiles(r, into) })
	if err != nil {
		return nil, err
	}
	return b, nil
}

func (b *Backup) readFiles(r io.Reader, into string) error {
	for {
		var h fileHeader
		if err := binary.Read(r, binary.BigEndian, &h); err != nil {
			return fmt.Errorf("%w: it ends after %d content files: %w", fsm.ErrCorrupt, len(b.files), err)
		}
		if h == (fileHeader{}) {
			break
		}
		err := readFile(io.LimitReader(r, h.Size), h.Digest, into)
		if errors.Is(err, errDamaged) || h.Size < 0 {
			return fmt.Errorf("%w: content file %d (%s): %w", fsm.ErrCorrupt, len(b.files), h.Digest, errDamaged)
		}
		if err != nil {
			return fmt.Errorf("content %s: %w", h.Digest, err)
		}
		b.files[h.Digest] = true
	}
	if n, _ := io.ReadFull(r, make([]byte, 1)); n > 0 {
		return fmt.Errorf("%w: bytes after the content", fsm.ErrCorrupt)
	}
	return nil
}

// readFile reads one content file from a backup and verifies it against the digest d. If the last argument
// names a directory, it also stores the file there.
func readFile(r io.Reader, d digest, into string) error {
	if into != "" {
		to := &folder{dir: into, full: func() error { return nil }}
		_, err := to.save(r, &d)
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, r); err != nil {
		return err
	}
	if digest(sum.Sum(nil)) != d {
		return errDamaged
	}
	return nil
}

// Files returns the number of content files in the backup.
func (b *Backup) Files() int { return len(b.files) }

// Missing describes each record whose content the backup lacks.
func (b *Backup) Missing() []string {
	return owners(b.View, func(d digest) bool { return !b.files[d] })
}

// Complete looks for the content files that the backup lacks in dirs, the directories of other nodes. It
// copies the files that it finds to the destination directory, which is the first argument.
func (b *Backup) Complete(into string, dirs []string) error {
	for d := range referenced(b.View) {
		if b.files[d] {
			continue
		}
		file, err := openIn(dirs, d)
		if err != nil {
			// Skip this file. Backup.Missing reports it.
			continue
		}
		if err := errors.Join(readFile(file, d, into), file.Close()); err != nil {
			return fmt.Errorf("copy content %s: %w", d, err)
		}
		b.files[d] = true
	}
	return nil
}
