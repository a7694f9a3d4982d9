package syncclient

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/delivery"
	"github.com/posternhq/postern/internal/file/durable"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// The cache is one file: a magic number, then frames of (length, CRC-32C,
// SealedFrame message), each containing a CachedSnapshot. The first snapshot is
// full. The following ones are changes, each with the signature of the
// resulting set, so the file can be truncated after any snapshot and still
// yields a verified state. Appending a change costs one write and one fsync of
// that change. The file is rewritten when the changes outweigh the full snapshot.
//
// The checksum covers the encrypted frame. It distinguishes a torn write from a
// missing key, which is no reason to drop the file.
const (
	cacheMagic = "postern2"
	// frameLimit is the maximum size of a frame in the cache file, in bytes. It exceeds any message that a
	// stream may carry.
	frameLimit = 256 << 20
	// partSize is the approximate size of a frame in a rewritten snapshot.
	partSize = 1 << 20
	// slack is extra growth, in bytes, that the file is allowed before it is rewritten, so that small files
	// are not rewritten often.
	slack = 128 << 10
	// overgrown is the excess size, in bytes, at which the file is rewritten even though a resource is
	// currently rejected. The rewrite loses the last valid version of that resource.
	overgrown = 256 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sealer encrypts data at rest.
type Sealer interface {
	// Seal encrypts plain and returns the ID of the key that it used. place is additional authenticated
	// data: it is not stored, and Open needs the same value.
	Seal(plain []byte, place string) (keyID string, box []byte)
	// Open decrypts a box that Seal returned for the same place.
	Open(keyID string, box []byte, place string) ([]byte, error)
}

// errTorn means that the rest of the file is not a valid frame: the file ends
// in the middle of a write, or is damaged. errDamaged is a damaged frame whose end is known.
var (
	errTorn    = errors.New("no valid frame")
	errDamaged = fmt.Errorf("%w: its content was damaged", errTorn)
	// errUnopened is an intact frame that can't be decrypted with the available keys.
	errUnopened = errors.New("sealed frame")
)

type cache struct {
	envelope *envelope
	f        durable.File
	// size is the size of the file: the magic number and all frames written so far.
	size int64
	// base is the size of the full snapshot at the start of the file.
	base int64
}

// envelope encrypts and decrypts the frames of one process's cache file.
type envelope struct {
	sealer Sealer
	// place is the additional authenticated data of each frame, so that frames of another process or domain
	// fail to decrypt.
	place string
}

func (e *envelope) seal(m *syncv1.CachedSnapshot) (*syncv1.SealedFrame, error) {
	plain, err := proto.Marshal(m)
	if err != nil {
		return nil, err
	}
	id, box := e.sealer.Seal(plain, e.place)
	return &syncv1.SealedFrame{KeyId: id, Box: box}, nil
}

func (e *envelope) open(f *syncv1.SealedFrame) (*syncv1.CachedSnapshot, error) {
	plain, err := e.sealer.Open(f.GetKeyId(), f.GetBox(), e.place)
	m := &syncv1.CachedSnapshot{}
	if err == nil {
		err = proto.Unmarshal(plain, m)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnopened, err)
	}
	return m, nil
}

// frame appends a frame to b.
func (e *envelope) frame(b []byte, m *syncv1.CachedSnapshot) ([]byte, error) {
	sealed, err := e.seal(m)
	if err != nil {
		return nil, err
	}
	at := len(b)
	b = append(b, make([]byte, 8)...)
	if b, err = (proto.MarshalOptions{}).MarshalAppend(b, sealed); err != nil {
		return nil, err
	}
	payload := b[at+8:]
	if len(payload) > frameLimit {
		return nil, fmt.Errorf("a frame of %d bytes", len(payload))
	}
	binary.BigEndian.PutUint32(b[at:], uint32(len(payload)))
	binary.BigEndian.PutUint32(b[at+4:], crc32.Checksum(payload, castagnoli))
	return b, nil
}

// frames reads frames one by one. end is the offset after the last frame read.
type frames struct {
	r        *bufio.Reader
	envelope *envelope
	end      int64
	// max is the size of the file. No valid frame can be longer.
	max int64
}

func readFrames(r io.Reader, size int64, e *envelope) (*frames, error) {
	f := &frames{r: bufio.NewReaderSize(r, 64<<10), envelope: e, max: size}
	magic := make([]byte, len(cacheMagic))
	if _, err := io.ReadFull(f.r, magic); err != nil || string(magic) != cacheMagic {
		return nil, errTorn
	}
	f.end = int64(len(cacheMagic))
	return f, nil
}

// next returns the next frame. It returns io.EOF after the last one, errTorn
// for an invalid one, and errUnopened for one whose key is missing.
func (f *frames) next() (*syncv1.CachedSnapshot, error) {
	var head [8]byte
	if _, err := io.ReadFull(f.r, head[:]); err != nil {
		if errors.Is(err, io.EOF) {
			return nil, io.EOF
		}
		return nil, errTorn
	}
	length := int64(binary.BigEndian.Uint32(head[:]))
	if length > frameLimit || length > f.max-f.end-int64(len(head)) {
		return nil, errTorn
	}
	payload := make([]byte, length)
	if _, err := io.ReadFull(f.r, payload); err != nil {
		return nil, errTorn
	}
	f.end += int64(len(head)) + length
	sealed := &syncv1.SealedFrame{}
	if crc32.Checksum(payload, castagnoli) != binary.BigEndian.Uint32(head[4:]) || proto.Unmarshal(payload, sealed) != nil {
		return nil, errDamaged
	}
	return f.envelope.open(sealed)
}

// outlived reports whether a valid frame follows a damaged frame in the cache file. If so, the frames
// before the damage are out of date and must not be served.
//
// A crash can damage only the end of the file, because every snapshot is synced before the next one is
// written. Damage in the middle therefore hit a snapshot that was complete and acknowledged. The exception
// is a crash that destroys only the first frame of a large change. Nothing was acknowledged then, and
// outlived errs on the safe side.
func (f *frames) outlived() bool {
	for {
		if _, err := f.next(); !errors.Is(err, errDamaged) {
			return err == nil
		}
	}
}

// append writes frames after the last one.
func (c *cache) append(durable bool, list ...*syncv1.CachedSnapshot) error {
	var b []byte
	for _, m := range list {
		var err error
		if b, err = c.envelope.frame(b, m); err != nil {
			return err
		}
	}
	// The next write overwrites the remains of a failed one; a restart truncates them.
	if _, err := c.f.WriteAt(b, c.size); err != nil {
		return err
	}
	if durable {
		if err := c.f.Sync(); err != nil {
			return err
		}
	}
	c.size += int64(len(b))
	return nil
}

// putFrame writes one frame to a new cache file.
type putFrame func(*syncv1.CachedSnapshot) error

// replaceCache writes a new file and atomically replaces the old one, which may be nil, with it.
func replaceCache(
	files durable.Files, dir string, e *envelope, old *cache,
	write func(put putFrame) error,
) (_ *cache, err error) {
	c := &cache{envelope: e}
	path := filepath.Join(dir, cacheFile)
	temp := filepath.Join(dir, newCacheFile)
	f, err := files.Open(temp, true)
	if err != nil {
		return nil, err
	}
	c.f = f
	defer func() {
		if err != nil {
			_ = c.f.Close()
			_ = files.Remove(temp)
		}
	}()
	w := bufio.NewWriterSize(io.NewOffsetWriter(c.f, 0), 64<<10)
	if _, err := w.WriteString(cacheMagic); err != nil {
		return nil, err
	}
	c.size = int64(len(cacheMagic))
	var b []byte
	err = write(func(m *syncv1.CachedSnapshot) error {
		var err error
		if b, err = e.frame(b[:0], m); err != nil {
			return err
		}
		c.size += int64(len(b))
		_, err = w.Write(b)
		return err
	})
	if err = errors.Join(err, w.Flush()); err != nil {
		return nil, err
	}
	if err = c.f.Sync(); err != nil {
		return nil, err
	}
	// Windows neither renames nor replaces a file that is open.
	if err = c.f.Close(); err != nil {
		return nil, err
	}
	if old != nil {
		_ = old.close()
	}
	if err = files.Rename(temp, path); err != nil {
		return nil, err
	}
	if f, err = files.Open(path, false); err != nil {
		return nil, err
	}
	c.f = f
	c.base = c.size
	return c, files.SyncFolder(dir)
}

func (c *cache) close() error { return c.f.Close() }

func (c *Client) closeCache() {
	if c.cache != nil {
		_ = c.cache.close()
		c.cache = nil
	}
}

// keep writes a change to the cache file before the change is used. It does nothing if there is no data
// directory. If the write fails or stalls, keep deletes the cache. After a restart the process then has no data
// until it reaches the control plane, which is better than serving an old version.
func (c *Client) keep(ch *change) {
	if c.cfg.Dir == "" || c.cache == nil && !ch.update.Full {
		return
	}
	if c.isCacheOutdated() {
		// The deletion in progress would remove a new cache too.
		c.lostCache(errors.New("the earlier cache is still being deleted"))
		return
	}
	if err := c.write(ch); err != nil {
		c.lostCache(err)
		c.cfg.Logger.Error("can't write the cache; deleting it", "version", ch.update.Index, "error", err)
		c.invalidateCache(c.set.index + 1)
		return
	}
	c.mended()
}

func (c *Client) write(ch *change) error {
	list := make([]*syncv1.CachedSnapshot, 0, len(ch.parts))
	for _, p := range ch.parts {
		list = append(list, &syncv1.CachedSnapshot{Domain: c.cfg.Domain, Snapshot: p})
	}
	if !ch.update.Full {
		if err := c.cache.append(true, list...); err != nil {
			return err
		}
		return c.compact(ch)
	}
	fresh, err := replaceCache(c.cacheFiles(), c.cfg.Dir, c.envelope, c.cache, func(put putFrame) error {
		for _, m := range list {
			if err := put(m); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	c.cache = fresh
	return nil
}

// compact rewrites the file as one full snapshot with the newest signature, if
// it has grown enough. It holds one frame at a time in memory.
func (c *Client) compact(ch *change) error {
	if c.cache.size < 3*c.cache.base+slack {
		return nil
	}
	// Postpone the rewrite while a resource is rejected. Its last valid version exists only in the old
	// frames, which the rewrite would discard.
	if c.outstanding() && c.cache.size < 3*c.cache.base+overgrown {
		return nil
	}
	wanted := newSet()
	for name, hash := range c.set.hashes {
		wanted.hashes[name] = hash
	}
	update := delivery.Update{Index: ch.update.Index, Changed: ch.update.Changed, Removed: ch.update.Removed}
	wanted.commit(&change{update: update, sum: ch.sum})
	old := io.NewSectionReader(c.cache.f, 0, c.cache.size)
	fresh, err := replaceCache(c.cacheFiles(), c.cfg.Dir, c.envelope, c.cache, func(put putFrame) error {
		in, err := readFrames(old, c.cache.size, c.envelope)
		if err != nil {
			return err
		}
		last := ch.parts[len(ch.parts)-1]
		part, size := &syncv1.Snapshot{Index: last.GetIndex(), Full: true, More: true}, 0
		for {
			m, err := in.next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return fmt.Errorf("read back: %w", err)
			}
			for _, r := range m.GetSnapshot().GetResources() {
				hash, ok := wanted.hashes[r.GetName()]
				if !ok || string(hash[:]) != string(r.GetHash()) {
					continue
				}
				delete(wanted.hashes, r.GetName())
				if part.Resources, size = append(part.Resources, r), size+len(r.GetBody()); size < partSize {
					continue
				}
				if err := put(&syncv1.CachedSnapshot{Domain: c.cfg.Domain, Snapshot: part}); err != nil {
					return err
				}
				part, size = &syncv1.Snapshot{Index: last.GetIndex(), Full: true, More: true}, 0
			}
		}
		if len(wanted.hashes) > 0 {
			return fmt.Errorf("%d resources are missing", len(wanted.hashes))
		}
		part.More = false
		part.SetHash = last.GetSetHash()
		part.Signature = last.GetSignature()
		part.Signer = last.GetSigner()
		return put(&syncv1.CachedSnapshot{Domain: c.cfg.Domain, Snapshot: part})
	})
	if err != nil {
		return fmt.Errorf("compact: %w", err)
	}
	c.cache = fresh
	return nil
}

func (c *Client) outstanding() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.rejected) > 0
}

// noteRejected records in the cache which resources were rejected, so that a restart falls back to the same
// earlier versions of them. The write is not synced. If a crash loses it, requests for those resources are
// denied after the restart until the resources are replaced.
func (c *Client) noteRejected(names []string) {
	if err := c.cache.append(false, &syncv1.CachedSnapshot{Domain: c.cfg.Domain, Rejections: true, Rejected: names}); err != nil {
		c.cfg.Logger.Error("can't save rejections in the cache", "version", c.Index(), "error", err)
	}
}
