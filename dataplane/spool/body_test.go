package spool

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// Bodies that grow in turns keep their content, wherever the limit for memory divides them.
func TestBodiesKeepTheirContent(t *testing.T) {
	source := rand.NewChaCha8([32]byte{1})
	random := rand.New(source)
	for range 50 {
		cfg := Config{Memory: 1 + random.Int64N(12*BlockSize), Dir: t.TempDir()}
		s := NewStore(cfg)
		bodies := []Body{s.NewBody("api"), s.NewBody("api"), s.NewBody("api")}
		want := make([][]byte, len(bodies))
		for range 20 {
			i := random.IntN(len(bodies))
			if random.IntN(8) == 0 {
				bodies[i].Release()
				want[i] = nil
			}
			piece := make([]byte, []int{0, 1, BlockSize, random.IntN(3 * BlockSize)}[random.IntN(4)])
			_, _ = source.Read(piece)
			want[i] = append(want[i], piece...)
			if err := bodies[i].Fill(bytes.NewReader(piece), 1<<30); err != nil {
				t.Fatal(err)
			}
			if got, err := bodies[i].Bytes(); err != nil || !bytes.Equal(got, want[i]) {
				t.Fatalf("got %d bytes and the error %v, want the %d bytes that were written", len(got), err, len(want[i]))
			}
			if memory := s.MemoryUsed(); memory > cfg.Memory {
				t.Fatalf("%d bytes are in memory, want at most %d", memory, cfg.Memory)
			}
		}
		for i := range bodies {
			bodies[i].Release()
		}
		files, _ := os.ReadDir(cfg.Dir)
		if s.MemoryUsed() != 0 || s.DiskUsed() != 0 || len(files) != 0 {
			t.Fatalf("%d bytes of memory, %d bytes of disk and %d files remain", s.MemoryUsed(), s.DiskUsed(), len(files))
		}
	}
}

func TestFullStore(t *testing.T) {
	for name, cfg := range map[string]Config{
		"limit for files": {Memory: 1, Disk: 1, Dir: t.TempDir()},
		"no directory":    {Memory: 1, Dir: filepath.Join(t.TempDir(), "missing")},
	} {
		body := NewStore(cfg).NewBody("api")
		if _, err := body.Write(make([]byte, BlockSize)); err != nil {
			t.Errorf("%s: a small body got %v", name, err)
		}
		if _, err := body.Write([]byte{0}); !errors.Is(err, ErrFull) {
			t.Errorf("%s: a large body got %v, want ErrFull", name, err)
		}
		body.Release()
	}
}

func TestFilesAreEncrypted(t *testing.T) {
	body := NewStore(Config{Memory: 1, Dir: t.TempDir()}).NewBody("api")
	defer body.Release()
	secret := []byte("a secret token")
	if _, err := body.Write(bytes.Repeat(secret, BlockSize)); err != nil {
		t.Fatal(err)
	}
	stored, err := io.ReadAll(io.NewSectionReader(body.file.file, 0, body.Len()))
	if err != nil || len(stored) == 0 || bytes.Contains(stored, secret) {
		t.Errorf("the file contains %.40q, with the error %v", stored, err)
	}
}
