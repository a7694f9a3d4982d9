package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/lockfile"
)

// openBolt opens or creates the log in a file. disk holds the injected disk faults, and may be nil.
func openBolt(path string, disk *fault.Set) (LogStore, error) {
	if err := verifyBoltFile(path); err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	store, err := raftboltdb.New(raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			// Do not wait forever for the file lock, which a running node of the first release may hold.
			Timeout: time.Second,
			// The list of free pages is rebuilt at start instead of written with
			// every commit.
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
		},
	})
	if errors.Is(err, bolterrors.ErrTimeout) {
		err = lockfile.ErrLocked
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	var log LogStore = checksummedStableStore{store}
	// The real log file, raft.db, gets a companion file that records its last index (see lastIndexLog). A
	// temporary copy, written while an old log format is converted, gets none until it is reopened as
	// raft.db.
	if filepath.Base(path) == logName {
		if log, err = openLastIndexLog(log, path+endSuffix); err != nil {
			return nil, errors.Join(fmt.Errorf("open %s: %w", path, err), store.Close())
		}
	}
	if disk != nil {
		return faultyLog{log, disk}, nil
	}
	return log, nil
}

// readBolt opens the log in a file that exists. It writes nothing, so the file can be on a read-only mount.
func readBolt(path string) (LogStore, error) {
	if err := verifyBoltFile(path); err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	var log LogStore = memoryLog{raft.NewInmemStore()}
	// If the file is empty, keep the empty in-memory log. bbolt would try to initialize an empty file, which fails in read-only
	// mode.
	if info, err := os.Stat(path); err != nil || info.Size() > 0 {
		store, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bbolt.Options{Timeout: time.Second, ReadOnly: true}})
		if err != nil {
			return nil, fmt.Errorf("open %s: %w", path, err)
		}
		log = checksummedStableStore{store}
	}
	if _, err := checkNotTruncated(log, path+endSuffix); err != nil {
		return nil, errors.Join(fmt.Errorf("open %s: %w", path, err), log.Close())
	}
	return log, nil
}

// verifyBoltFile finds damage that would crash the process or silently hide data. bbolt maps the file
// into memory, follows references between its pages without checking them, and panics at keys that
// are out of order. verifyBoltFile reads the tree, the keys, and the term and vote, but no log entries.
func verifyBoltFile(path string) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	unlock, err := lockfile.LockToRead(path)
	if err != nil {
		return err
	}
	err = verifyBoltPages(path)
	return errors.Join(err, unlock())
}

func verifyBoltPages(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	// bbolt initializes an empty file itself.
	if err != nil || info.Size() == 0 {
		return err
	}
	b := &boltFile{f: f}
	if err := b.readMeta(); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if need := int64(b.pages) * b.pageSize; info.Size() < need {
		return fmt.Errorf("%w: the file has %d bytes, but had %d", ErrDamaged, info.Size(), need)
	}
	b.seen = make([]bool, b.pages)
	if err := b.checkSubtree(b.root, keyRange{}); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

// These constants describe version 2 of bbolt's file format. Numbers use the machine's byte order.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2
	// A page header consists of id uint64, flags uint16, count uint16 and overflow uint32.
	boltPageHeaderSize = 16
	// A branch element consists of pos and ksize uint32, and page uint64. A leaf element consists of flags,
	// pos, ksize and vsize uint32.
	boltElementSize    = 16
	boltMetaSize       = 64
	boltBranchPageFlag = 1
	boltLeafPageFlag   = 2
	boltBucketLeafFlag = 1
	// A bucket header consists of the root page and the sequence, both uint64.
	boltBucketHeaderSize = 16
	boltMaxPageSize      = 64 << 10
)

type boltFile struct {
	f        *os.File
	pageSize int64
	root     uint64
	pages    uint64
	// seen marks the pages that have been found in the tree.
	seen []bool
}

var nativeEndian = binary.NativeEndian

// readMeta reads the newer of the file's two meta pages.
func (b *boltFile) readMeta() error {
	newest, found := uint64(0), false
	var invalid []byte
	size := int64(os.Getpagesize())
	for i := range 2 {
		page := make([]byte, boltPageHeaderSize+boltMetaSize)
		if _, err := b.f.ReadAt(page, int64(i)*size); err != nil {
			return fmt.Errorf("read page %d: %w", i, err)
		}
		m := page[boltPageHeaderSize:]
		if !isValidBoltMetaPage(m) {
			invalid = m
			continue
		}
		size = int64(nativeEndian.Uint32(m[8:]))
		if size < 512 || size > boltMaxPageSize {
			return fmt.Errorf("pages of %d bytes", size)
		}
		if txn := nativeEndian.Uint64(m[48:]); !found || txn > newest {
			newest, found = txn, true
			b.pageSize = size
			b.root = nativeEndian.Uint64(m[16:])
			b.pages = nativeEndian.Uint64(m[40:])
		}
	}
	if !found {
		return errors.New("it is not a bbolt database, or its first pages are damaged")
	}
	if invalid != nil && !isPreviousMeta(invalid, newest) {
		// Fail here. bbolt would silently fall back to the older meta page, which undoes the last write
		// even if that write was acknowledged.
		return errors.New("the page that describes its last write is damaged")
	}
	if b.pages > 1<<40/uint64(b.pageSize) {
		return fmt.Errorf("%d pages", b.pages)
	}
	return nil
}

func isValidBoltMetaPage(m []byte) bool {
	sum := fnv.New64a()
	_, _ = sum.Write(m[:56]) // Writing to a hash cannot fail.
	return nativeEndian.Uint32(m) == boltMagic && nativeEndian.Uint32(m[4:]) == boltVersion && nativeEndian.Uint64(m[56:]) == sum.Sum64()
}

// isPreviousMeta reports whether a damaged meta page describes the transaction before the given one.
func isPreviousMeta(m []byte, txn uint64) bool {
	// The transaction number in the page may itself be damaged. To find out, put txn+1 into a copy of the
	// page. If the checksum then matches, the page really describes the newer transaction.
	next := bytes.Clone(m)
	nativeEndian.PutUint64(next[48:], txn+1)
	return nativeEndian.Uint64(m[48:]) == txn-1 && !isValidBoltMetaPage(next)
}

// These are the buckets that raft-boltdb uses.
const (
	entriesBucket = "logs"
	valuesBucket  = "conf"
)

// keyRange is the range of keys that a bbolt page may contain: from low up to, but excluding, high. A nil
// bound is open. The bucket name is empty for the file's root page.
type keyRange struct {
	bucket    string
	low, high []byte
}

// checkSubtree checks a page and the pages below it.
func (b *boltFile) checkSubtree(id uint64, within keyRange) error {
	if id < 2 || id >= b.pages {
		return fmt.Errorf("a reference to page %d of %d", id, b.pages)
	}
	at := int64(id) * b.pageSize
	page := make([]byte, b.pageSize)
	if _, err := b.f.ReadAt(page, at); err != nil {
		return fmt.Errorf("read page %d: %w", id, err)
	}
	overflow := uint64(nativeEndian.Uint32(page[12:]))
	if nativeEndian.Uint64(page) != id || overflow >= b.pages-id {
		return fmt.Errorf("page %d has the header of another page", id)
	}
	for i := id; i <= id+overflow; i++ {
		if b.seen[i] {
			return fmt.Errorf("page %d has two references", i)
		}
		b.seen[i] = true
	}
	size := int64(overflow+1) * b.pageSize
	if table := boltPageHeaderSize + boltElementSize*int64(nativeEndian.Uint16(page[10:])); table > size {
		return fmt.Errorf("page %d has more elements than fit into it", id)
	} else if table > b.pageSize {
		page = make([]byte, table)
		if _, err := b.f.ReadAt(page, at); err != nil {
			return fmt.Errorf("read page %d: %w", id, err)
		}
	}
	return b.checkElements(id, page, size, within, func(from, n int64) ([]byte, error) {
		if from+n <= int64(len(page)) {
			return page[from : from+n], nil
		}
		value := make([]byte, n)
		_, err := b.f.ReadAt(value, at+from)
		return value, err
	})
}

// readFunc reads n bytes at an offset in a page.
type readFunc func(from, n int64) ([]byte, error)

// element is one key's entry in the table at the start of a bbolt page.
type element struct {
	key []byte
	// child is the ID of the page that this element points to. Only branch pages use it.
	child uint64
	flags uint32
	// value is the offset of the element's value in the page.
	value  int64
	length int64
}

// readPageElements reads the table of a page, and checks that the keys ascend within their range.
func readPageElements(page []byte, size int64, within keyRange, read readFunc) ([]element, error) {
	all := make([]element, nativeEndian.Uint16(page[10:]))
	// bbolt stores keys and values without gaps, right after the page's element table. Checking their
	// offsets therefore detects a corrupted element count, which would silently drop the last entries of
	// the log.
	next := boltPageHeaderSize + int64(len(all))*boltElementSize
	for i := range all {
		at := boltPageHeaderSize + int64(i)*boltElementSize
		raw := page[at:]
		e := &all[i]
		if nativeEndian.Uint16(page[8:]) == boltBranchPageFlag {
			e.child = nativeEndian.Uint64(raw[8:])
		} else {
			e.flags = nativeEndian.Uint32(raw)
			e.length = int64(nativeEndian.Uint32(raw[12:]))
			raw = raw[4:]
		}
		keyLength := int64(nativeEndian.Uint32(raw[4:]))
		e.value = next + keyLength
		if at+int64(nativeEndian.Uint32(raw)) != next || keyLength == 0 || e.value+e.length > size {
			return nil, errors.New("an element is out of place")
		}
		var err error
		if e.key, err = read(next, keyLength); err != nil {
			return nil, err
		}
		ascends := i == 0 || bytes.Compare(all[i-1].key, e.key) < 0
		if !ascends || bytes.Compare(e.key, within.low) < 0 || within.high != nil && bytes.Compare(e.key, within.high) >= 0 {
			return nil, errors.New("the keys are out of order")
		}
		next = e.value + e.length
	}
	// Only the root of a bucket can be empty, and then nothing follows its header.
	if len(all) == 0 && slices.ContainsFunc(page[boltPageHeaderSize:], func(b byte) bool { return b != 0 }) {
		return nil, errors.New("its elements are not counted")
	}
	return all, nil
}

// checkElements checks the elements of a page. page holds the beginning of the page, and size is its full size.
// An inline page inside a value has the ID of the enclosing page.
func (b *boltFile) checkElements(id uint64, page []byte, size int64, within keyRange, read readFunc) error {
	flags := nativeEndian.Uint16(page[8:])
	if flags != boltBranchPageFlag && flags != boltLeafPageFlag || flags == boltBranchPageFlag && nativeEndian.Uint16(page[10:]) == 0 {
		return fmt.Errorf("page %d has an unknown type", id)
	}
	all, err := readPageElements(page, size, within, read)
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	for i, e := range all {
		if flags == boltLeafPageFlag {
			err = b.checkLeafElement(id, e, within.bucket, read)
		} else {
			below := keyRange{bucket: within.bucket, low: e.key, high: within.high}
			if i+1 < len(all) {
				below.high = all[i+1].key
			}
			err = b.checkSubtree(e.child, below)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkLeafElement checks one element of a leaf page in bbolt's B+ tree.
func (b *boltFile) checkLeafElement(id uint64, e element, bucket string, read readFunc) error {
	// The root contains only buckets, and those buckets contain no nested buckets.
	if (e.flags&boltBucketLeafFlag != 0) != (bucket == "") {
		return fmt.Errorf("page %d has an element of the wrong kind", id)
	}
	if bucket == entriesBucket {
		if len(e.key) != 8 {
			return fmt.Errorf("page %d has a key that is not a log index", id)
		}
		return nil
	}
	value, err := read(e.value, e.length)
	if err != nil {
		return fmt.Errorf("read page %d: %w", id, err)
	}
	if bucket == valuesBucket {
		_, err := verifyAndStripChecksum(e.key, value)
		return err
	}
	return b.checkBucket(id, string(e.key), value)
}

// checkBucket checks a bucket. A small bucket stores its only page inline, in the value itself.
func (b *boltFile) checkBucket(id uint64, name string, value []byte) error {
	// If a bucket's name were corrupted, raft-boltdb would create an empty bucket in its place.
	if name != entriesBucket && name != valuesBucket || len(value) < boltBucketHeaderSize {
		return fmt.Errorf("page %d has a damaged bucket", id)
	}
	within := keyRange{bucket: name}
	if root := nativeEndian.Uint64(value); root != 0 {
		return b.checkSubtree(root, within)
	}
	page := value[boltBucketHeaderSize:]
	if len(page) < boltPageHeaderSize || boltPageHeaderSize+boltElementSize*int(nativeEndian.Uint16(page[10:])) > len(page) {
		return fmt.Errorf("page %d has a damaged bucket", id)
	}
	read := func(from, n int64) ([]byte, error) { return page[from : from+n], nil }
	return b.checkElements(id, page, int64(len(page)), within, read)
}
