package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

const magic = "raftlog\x01"

// ErrDamaged is wrapped by errors that name the file and the place of the damage.
var ErrDamaged = errors.New("damaged file")

// Log holds the raft entries, term and votes that were read from a log directory.
type Log struct {
	// Entries have consecutive indexes.
	Entries []*raft.Log
	// Values holds raft's term and votes, under raft's keys.
	Values map[string][]byte
}

// Read reads the log in a folder.
func Read(dir string) (*Log, error) {
	numbers, err := list(dir)
	if err != nil {
		return nil, err
	}
	l := &Log{Values: map[string][]byte{}}
	var before *file
	for _, n := range numbers {
		f := &file{name: fileName(dir, n), number: n}
		if before != nil && n != before.number+1 {
			return nil, fmt.Errorf("%w %s: it is missing", ErrDamaged, fileName(dir, before.number+1))
		}
		if f.data, err = os.ReadFile(f.name); err != nil {
			return nil, err
		}
		values := maps.Clone(l.Values)
		if err := f.read(l); err != nil {
			return nil, err
		}
		if before != nil && !before.ended {
			if f.used {
				return nil, before.damage(before.next, "the last entries are missing")
			}
			// The previous file has no end marker, so a crash interrupted the switch to this file. Ignore
			// this file's copy of the term and votes, because the previous file may have newer ones.
			l.Values = values
			break
		}
		before = f
	}
	if before != nil && before.ended {
		return nil, fmt.Errorf("%w %s: it is missing", ErrDamaged, fileName(dir, before.number+1))
	}
	return l, nil
}

func fileName(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%d.log", number))
}

// list returns the numbers of the files in order.
func list(dir string) (numbers []uint64, err error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		name, ok := strings.CutSuffix(f.Name(), ".log")
		if n, err := strconv.ParseUint(name, 10, 64); ok && err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// add adds an entry, replacing any entries at or after its index. If there is a gap, the entries before the
// gap are dropped, because a raft snapshot covers them.
func (l *Log) add(e *raft.Log) {
	if n := uint64(len(l.Entries)); n > 0 {
		if first := l.Entries[0].Index; e.Index < first || e.Index > first+n {
			l.Entries = nil
		} else {
			l.Entries = l.Entries[:e.Index-first]
		}
	}
	l.Entries = append(l.Entries, e)
}

// file is one file of a log.
type file struct {
	name   string
	number uint64
	data   []byte
	salt   uint32
	// next is the offset of the end of the last frame.
	next int
	// used is true if the file contains entries.
	used bool
	// ended is true if another file follows.
	ended bool
}

// damage returns an error that names the file and the offset.
func (f *file) damage(at int, format string, args ...any) error {
	return fmt.Errorf("%w %s, byte %d: %s", ErrDamaged, f.name, at, fmt.Sprintf(format, args...))
}

// read adds the file's contents to l.
func (f *file) read(l *Log) error {
	if len(f.data) < headerBytes || string(f.data[:len(magic)]) != magic {
		return f.damage(0, "it does not begin like a raft log of this version")
	}
	if crc32.Checksum(f.data[:28], castagnoli) != binary.LittleEndian.Uint32(f.data[28:]) ||
		binary.LittleEndian.Uint64(f.data[8:]) != f.number {
		return f.damage(0, "the beginning of the file has changed")
	}
	f.salt = binary.LittleEndian.Uint32(f.data[16:])
	for f.next = headerBytes; !f.ended; {
		rest := f.data[f.next:]
		if len(rest) < headerBytes {
			return f.damage(len(f.data), "the rest of the file is missing")
		}
		if zeros(rest[:headerBytes]) {
			return f.checkEnd()
		}
		h, ok := readHeader(rest, f.salt)
		if !ok {
			return f.damage(f.next, "a byte has changed here or in the next %d", headerBytes)
		}
		if h.size() > len(rest) {
			return f.damage(len(f.data), "the rest of the file is missing")
		}
		frame := rest[:h.size():h.size()]
		if !h.intact(frame, f.salt) {
			if h.torn(frame, f.next) {
				return f.checkEnd()
			}
			return f.damage(f.next, "a byte of %s has changed here or in the next %d", h, len(frame))
		}
		if err := f.visit(l, h, frame); err != nil {
			return f.damage(f.next, "%s: %v", h, err)
		}
		f.next += len(frame)
	}
	return nil
}

func (f *file) visit(l *Log, h header, frame []byte) error {
	switch h.kind {
	case kindEntry:
		e, err := h.entry(frame)
		if err != nil {
			return err
		}
		l.add(e)
		f.used = true
	case kindValue:
		key, value, err := h.value(frame)
		if err != nil {
			return err
		}
		l.Values[key] = value
	case kindEnd:
		f.ended = true
	default:
		return fmt.Errorf("a newer version of postern wrote it (kind %d)", h.kind)
	}
	return nil
}

func (h header) String() string {
	if h.kind == kindEntry {
		return fmt.Sprintf("entry %d", h.index)
	}
	return "a term or vote"
}

// checkEnd checks the data after the last complete frame, which must be zeros or an incomplete write. If a
// later write follows, the missing data was once on disk, so the file is damaged.
func (f *file) checkEnd() error {
	rest := bytes.TrimRight(f.data[f.next:], "\x00")
	for at := headerBytes; at+headerBytes <= len(rest); at += headerBytes {
		if zeros(rest[at : at+headerBytes]) {
			continue
		}
		if h, ok := readHeader(rest[at:], f.salt); ok && h.flags&flagFirst != 0 {
			return f.damage(f.next, "something is missing before %s", h)
		}
	}
	return nil
}
