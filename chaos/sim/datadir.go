package sim

import (
	"io"
	"io/fs"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/durable"
)

// dataDir simulates the data directory of an edge or a DNS server, which outlives the process. A crash loses
// unsynced data: the ends of files, and changes to the directory itself.
type dataDir struct {
	// p is the process that currently uses the directory.
	p      *process
	faults []fault.Fault
	// countHit counts an operation that a fault with this effect has affected.
	countHit func(fault.Effect)
	// powerOff is called when a write is interrupted.
	powerOff func()
	files    map[string]*file
	// durable contains the files that survive a crash.
	durable map[string]*file
}

type file struct {
	data []byte
	// synced is the length of the file's prefix that survives a crash. Bytes in this prefix count even if
	// they were overwritten after the last sync.
	synced int
}

var _ durable.Files = (*dataDir)(nil)

func newDataDir() *dataDir { return &dataDir{files: map[string]*file{}, durable: map[string]*file{}} }

// crash discards some or all unsynced data.
func (d *dataDir) crash(p *process) {
	d.files = maps.Clone(d.durable)
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		f := d.files[name]
		if left := len(f.data) - f.synced; left > 0 {
			f.data = f.data[:f.synced+p.world.random.IntN(left+1)]
			f.synced = len(f.data)
		}
	}
}

func (d *dataDir) hasFault(effect fault.Effect) bool {
	return slices.ContainsFunc(d.faults, func(f fault.Fault) bool { return f.Effect == effect })
}

func (d *dataDir) waitWhileHung() {
	for d.hasFault(fault.Hang) {
		d.countHit(fault.Hang)
		sleep(d.p, 50*time.Millisecond)
	}
}

// beginWrite waits while the disk hangs, and fails if the disk is full.
func (d *dataDir) beginWrite() error {
	d.waitWhileHung()
	if d.hasFault(fault.Full) {
		d.countHit(fault.Full)
		return syscall.ENOSPC
	}
	return nil
}

// MkdirAll implements durable.Files.
func (d *dataDir) MkdirAll(string) error { return nil }

// Open implements durable.Files.
func (d *dataDir) Open(path string, create bool) (durable.File, error) {
	if create {
		if err := d.beginWrite(); err != nil {
			return nil, err
		}
		d.files[path] = &file{}
	}
	f := d.files[path]
	if f == nil {
		return nil, fs.ErrNotExist
	}
	return openFile{f, d}, nil
}

// ReadFile implements durable.Files.
func (d *dataDir) ReadFile(path string) ([]byte, error) {
	f := d.files[path]
	if f == nil {
		return nil, fs.ErrNotExist
	}
	return slices.Clone(f.data), nil
}

// Rename implements durable.Files.
func (d *dataDir) Rename(from, to string) error {
	d.waitWhileHung()
	f := d.files[from]
	if f == nil {
		return fs.ErrNotExist
	}
	delete(d.files, from)
	d.files[to] = f
	return nil
}

// Remove implements durable.Files.
func (d *dataDir) Remove(path string) error {
	d.waitWhileHung()
	if d.files[path] == nil {
		return fs.ErrNotExist
	}
	delete(d.files, path)
	return nil
}

// SyncFolder implements durable.Files.
func (d *dataDir) SyncFolder(string) error {
	d.waitWhileHung()
	d.durable = maps.Clone(d.files)
	return nil
}

type openFile struct {
	*file
	dir *dataDir
}

func (o openFile) ReadAt(b []byte, at int64) (int, error) {
	if at >= int64(len(o.data)) {
		return 0, io.EOF
	}
	n := copy(b, o.data[at:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (o openFile) WriteAt(b []byte, at int64) (int, error) {
	if err := o.dir.beginWrite(); err != nil {
		return 0, err
	}
	if rollPowerFailure(o.dir.p, o.dir.faults, o.dir.countHit) {
		o.dir.powerOff()
		// Never return from the interrupted write. powerCycle kills the process long before this sleep ends.
		sleep(o.dir.p, time.Hour)
	}
	if missing := int(at) + len(b) - len(o.data); missing > 0 {
		o.data = append(o.data, make([]byte, missing)...)
	}
	return copy(o.data[at:], b), nil
}

func (o openFile) Truncate(size int64) error {
	o.dir.waitWhileHung()
	o.data = o.data[:size]
	o.synced = min(o.synced, len(o.data))
	return nil
}

func (o openFile) Size() (int64, error) { return int64(len(o.data)), nil }

func (o openFile) Sync() error {
	o.dir.waitWhileHung()
	for _, f := range o.dir.faults {
		if f.Effect == fault.Slow {
			o.dir.countHit(fault.Slow)
			sleep(o.dir.p, f.Time)
		}
	}
	o.synced = len(o.data)
	return nil
}

func (openFile) Close() error { return nil }
