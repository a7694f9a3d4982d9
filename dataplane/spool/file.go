package spool

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"io"
	"os"

	"github.com/posternhq/postern/internal/file/stall"
)

// tempFile holds blocks of one body. Responses may contain secrets, so the file is encrypted with a key that exists
// only in memory.
type tempFile struct {
	file *os.File
	// linked is true if the file still has a name. Windows cannot remove an open file.
	linked  bool
	size    int64
	disk    *budget
	guard   *stall.Guard
	key     cipher.Block
	encrypt cipher.Stream
}

func newTempFile(s *Store) (*tempFile, error) {
	var secret [16]byte
	// crypto/rand's Read never returns an error.
	_, _ = rand.Read(secret[:])
	key, err := aes.NewCipher(secret[:])
	if err != nil {
		return nil, err
	}
	f := &tempFile{disk: &s.disk, guard: &s.guard, key: key}
	err = s.guard.Do(func() error { return f.create(s.dir) })
	if err != nil {
		return nil, fmt.Errorf("%w, and no temporary file can be created: %w", ErrFull, err)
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
	if !f.disk.take(BlockSize) {
		return fmt.Errorf("%w, and the temporary files have reached %d MiB", ErrFull, f.disk.limit>>20)
	}
	f.size += BlockSize
	encrypted := blocks.Get().(*block)
	f.encrypt.XORKeyStream(encrypted[:], b[:])
	_, err := stall.Call(f.guard, func() (int, error) {
		defer blocks.Put(encrypted)
		return f.file.Write(encrypted[:])
	})
	if err != nil {
		return fmt.Errorf("%w, and a temporary file cannot be written: %w", ErrFull, err)
	}
	return nil
}

func (f *tempFile) copyTo(w io.Writer) error {
	// The block returns to the pool only after success, because an abandoned read keeps using it.
	b := blocks.Get().(*block)
	decrypt := f.keyStream()
	for offset := int64(0); offset < f.size; offset += BlockSize {
		if _, err := stall.Call(f.guard, func() (int, error) { return f.file.ReadAt(b[:], offset) }); err != nil {
			return err
		}
		decrypt.XORKeyStream(b[:], b[:])
		if _, err := w.Write(b[:]); err != nil {
			return err
		}
	}
	blocks.Put(b)
	return nil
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
	f.disk.release(f.size)
}
