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

// folder simulates the data directory of an edge or a DNS server, which outlives the process. A crash loses
// unsynced data: the ends of files, and changes to the directory itself.
type folder struct {
	// p is the process that currently uses the directory.
	p      *process
	faults []fault.Fault
	// hit counts an operation that a fault with this effect has affected.
	hit func(fault.Effect)
	// powerOff is called when a write is interrupted.
	powerOff func()
	now      map[string]*file
	// kept contains the files that survive a crash.
	kept map[string]*file
}

type file struct {
	data []byte
	// synced is the length of the file's prefix that survives a crash. Bytes in this prefix count even if
	// they were overwritten after the last sync.
	synced int
}

var _ durable.Files = (*folder)(nil)

func newFolder() *folder { return &folder{now: map[string]*file{}, kept: map[string]*file{}} }

// crash discards some or all unsynced data.
func (d *folder) crash(p *process) {
	d.now = maps.Clone(d.kept)
	for _, name := range slices.Sorted(maps.Keys(d.now)) {
		f := d.now[name]
		if left := len(f.data) - f.synced; left > 0 {
			f.data = f.data[:f.synced+p.world.random.IntN(left+1)]
			f.synced = len(f.data)
		}
	}
}

func (d *folder) has(effect fault.Effect) bool {
	return slices.ContainsFunc(d.faults, func(f fault.Fault) bool { return f.Effect == effect })
}

// operate waits while the disk is slow or hangs.
func (d *folder) operate(writes bool) error {
	for d.has(fault.Hang) {
		d.hit(fault.Hang)
		sleep(d.p, 50*time.Millisecond)
	}
	for _, f := range d.faults {
		if f.Effect == fault.Slow {
			d.hit(fault.Slow)
			sleep(d.p, f.Time)
		}
	}
	if writes && d.has(fault.Full) {
		d.hit(fault.Full)
		return syscall.ENOSPC
	}
	return nil
}

// MkdirAll implements durable.Files.
func (d *folder) MkdirAll(string) error { return nil }

// Open implements durable.Files.
func (d *folder) Open(path string, create bool) (durable.File, error) {
	if create {
		if err := d.operate(true); err != nil {
			return nil, err
		}
		d.now[path] = &file{}
	}
	f := d.now[path]
	if f == nil {
		return nil, fs.ErrNotExist
	}
	return opened{f, d}, nil
}

// ReadFile implements durable.Files.
func (d *folder) ReadFile(path string) ([]byte, error) {
	f := d.now[path]
	if f == nil {
		return nil, fs.ErrNotExist
	}
	return slices.Clone(f.data), nil
}

// Rename implements durable.Files.
func (d *folder) Rename(from, to string) error {
	f := d.now[from]
	if f == nil {
		return fs.ErrNotExist
	}
	delete(d.now, from)
	d.now[to] = f
	return nil
}

// Remove implements durable.Files.
func (d *folder) Remove(path string) error {
	if d.now[path] == nil {
		return fs.ErrNotExist
	}
	delete(d.now, path)
	return nil
}

// SyncFolder implements durable.Files.
func (d *folder) SyncFolder(string) error {
	err := d.operate(false)
	d.kept = maps.Clone(d.now)
	return err
}

// opened is an open file.
type opened struct {
	*file
	in *folder
}

func (o opened) ReadAt(b []byte, at int64) (int, error) {
	if at >= int64(len(o.data)) {
		return 0, io.EOF
	}
	n := copy(b, o.data[at:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

func (o opened) WriteAt(b []byte, at int64) (int, error) {
	if err := o.in.operate(true); err != nil {
		return 0, err
	}
	if interrupted(o.in.p, o.in.faults, o.in.hit) {
		o.in.powerOff()
		// Never return from the interrupted write. powerOff kills the process long before this sleep ends.
		sleep(o.in.p, time.Hour)
	}
	if missing := int(at) + len(b) - len(o.data); missing > 0 {
		o.data = append(o.data, make([]byte, missing)...)
	}
	return copy(o.data[at:], b), nil
}

func (o opened) Truncate(size int64) error {
	o.data = o.data[:size]
	o.synced = min(o.synced, len(o.data))
	return nil
}

func (o opened) Size() (int64, error) { return int64(len(o.data)), nil }

func (o opened) Sync() error {
	if err := o.in.operate(false); err != nil {
		return err
	}
	o.synced = len(o.data)
	return nil
}

func (opened) Close() error { return nil }
