package spool

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"os"

	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/internal/file/stall"
)

// tempFile holds blocks of one body. Bodies may contain secrets, so the file is encrypted with a key that exists
// only in memory.
type tempFile struct {
	file *os.File
	// linked is true if the file still has a name. Windows cannot remove an open file.
	linked bool
	size   int64
	// space and descriptor are the holder's claims to the file's bytes and to an open file.
	space, descriptor fairshare.Claim
	guard             *stall.Guard
	key               cipher.Block
	encrypt           cipher.Stream
}

func newTempFile(s *Store, holder string) (*tempFile, error) {
	var secret [16]byte
	// crypto/rand's Read never returns an error.
	_, _ = rand.Read(secret[:])
	key, err := aes.NewCipher(secret[:])
	if err != nil {
		return nil, err
	}
	f := &tempFile{space: s.disk.Claim(holder), descriptor: fairshare.Files.Claim(holder), guard: &s.guard, key: key}
	if err := f.descriptor.Take(1); err != nil {
		return nil, err
	}
	err = s.guard.Do(func() error { return f.create(s.dir) })
	if err != nil {
		f.descriptor.Release()
		return nil, fmt.Errorf("give the edge a writable TMPDIR: %w", err)
	}
	f.encrypt = f.keyStream()
	return f, nil
}

func (f *tempFile) create(dir string) (err error) {
	if f.file, err = os.CreateTemp(dir, "postern-body-"); err != nil {
		return err
	}
	// A file without a name disappears even if the process is killed.
	f.linked = os.Remove(f.file.Name()) != nil
	return nil
}

// keyStream starts at the beginning of the file. The counter may start at zero, because each file has its own key.
func (f *tempFile) keyStream() cipher.Stream {
	return cipher.NewCTR(f.key, make([]byte, aes.BlockSize))
}

// append writes a block to the file.
func (f *tempFile) append(b *block) error {
	if err := f.space.Take(BlockSize); err != nil {
		return err
	}
	encrypted := blocks.Get().(*block)
	f.encrypt.XORKeyStream(encrypted[:], b[:])
	_, err := stall.Call(f.guard, func() (int, error) {
		defer blocks.Put(encrypted)
		return f.file.Write(encrypted[:])
	})
	if err != nil {
		return fmt.Errorf("write a temporary file: %w", err)
	}
	f.size += BlockSize
	return nil
}

// fileReader reads the blocks of a tempFile in order.
type fileReader struct {
	offset  int64
	decrypt cipher.Stream
	// buffer never returns to the pool, because an abandoned read keeps using it.
	buffer *block
}

// next returns the next block, which is valid until the following call.
func (r *fileReader) next(f *tempFile) ([]byte, error) {
	if r.buffer == nil {
		r.buffer = blocks.Get().(*block)
		r.decrypt = f.keyStream()
	}
	b, offset := r.buffer[:], r.offset
	if _, err := stall.Call(f.guard, func() (int, error) { return f.file.ReadAt(b, offset) }); err != nil {
		return nil, fmt.Errorf("%w: read a temporary file: %w", ErrFull, err)
	}
	r.offset += BlockSize
	r.decrypt.XORKeyStream(b, b)
	return b, nil
}

func (f *tempFile) remove() {
	// Errors do not matter, because the content is no longer needed and cannot be decrypted.
	_ = f.guard.Release(func() error {
		err := f.file.Close()
		if f.linked {
			_ = os.Remove(f.file.Name())
		}
		return err
	})
	f.space.Release()
	f.descriptor.Release()
}
