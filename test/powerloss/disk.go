// Package powerloss works out what a power failure would leave of a real directory.
//
// It assumes only what POSIX promises. A file has the content of its last sync, and a directory has the entries of its
// last sync. Syncing a file therefore does not preserve its name, and syncing a directory preserves no file's content.
package powerloss

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
)

// Supported is false on Windows, which neither syncs directories nor renames open files.
const Supported = runtime.GOOS != "windows"

// Disk holds the synced state of a directory tree. It is safe for concurrent use.
type Disk struct {
	mu sync.Mutex
	// inodes begins with the root of the tree.
	inodes []*inode
}

// inode is the synced state of a file or directory, whatever its name is.
type inode struct {
	// file stays open, so that the system does not reuse the inode's number.
	file    *os.File
	info    fs.FileInfo
	content []byte
	entries map[string]*inode
}

// Open starts to follow a directory, whose present content counts as synced.
func Open(root string) (*Disk, error) {
	d := &Disk{}
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return d.Sync(path)
	})
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Sync records that a file's content, or a directory's list of entries, has reached the disk.
func (d *Disk) Sync(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	node, err := d.find(path)
	if err != nil {
		return err
	}
	if node.info.IsDir() {
		return d.syncEntries(node, path)
	}
	node.content = make([]byte, node.info.Size())
	if _, err := node.file.ReadAt(node.content, 0); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

func (d *Disk) syncEntries(dir *inode, path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	dir.entries = map[string]*inode{}
	for _, entry := range entries {
		node, err := d.find(filepath.Join(path, entry.Name()))
		if errors.Is(err, fs.ErrNotExist) {
			// Another goroutine has just renamed or removed the entry.
			return d.syncEntries(dir, path)
		}
		if err != nil {
			return err
		}
		dir.entries[entry.Name()] = node
	}
	return nil
}

// find returns the inode at a path, and updates its info. A new inode is empty.
func (d *Disk) find(path string) (*inode, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}
	for _, node := range slices.Backward(d.inodes) {
		if os.SameFile(node.info, info) {
			node.info = info
			return node, nil
		}
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	node := &inode{file: file, info: info}
	d.inodes = append(d.inodes, node)
	return node, nil
}

// CopySynced writes what a power failure would leave now into a directory.
func (d *Disk) CopySynced(to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.inodes[0].copyTo(to)
}

func (n *inode) copyTo(path string) error {
	if !n.info.IsDir() {
		return os.WriteFile(path, n.content, 0o600)
	}
	err := os.MkdirAll(path, 0o700)
	for name, entry := range n.entries {
		err = errors.Join(err, entry.copyTo(filepath.Join(path, name)))
	}
	return err
}

// Close closes the files that the Disk holds open.
func (d *Disk) Close() (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, node := range d.inodes {
		err = errors.Join(err, node.file.Close())
	}
	return err
}
