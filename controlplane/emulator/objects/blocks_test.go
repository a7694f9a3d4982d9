package objects

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"
)

// Silent damage to one block fails exactly the ranges that touch the block, which shows that no other block is read.
func TestRangeReadsOnlyItsBlocks(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	content := make([]byte, 5*blockSize+17)
	for i := range content {
		content[i] = byte(random.Uint32())
	}
	l := newLab(t)
	l.do("PUT", "http://localhost/one", "", "OK")
	path := l.folder.path(sha256.Sum256(content))
	for round := range 40 {
		etag := l.do("PUT", "http://localhost/one/k", string(content), "OK").Header().Get("ETag")
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		damaged := random.IntN(len(content))
		content[damaged]++
		if err := errors.Join(os.WriteFile(path, content, 0o600), os.Chtimes(path, time.Time{}, info.ModTime())); err != nil {
			t.Fatal(err)
		}
		content[damaged]--

		first := random.IntN(len(content))
		last := min(first+random.IntN(2*blockSize), len(content)-1)
		r := httptest.NewRequest(http.MethodGet, "http://localhost/one/k", nil)
		r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", first, last))
		if round%2 == 0 {
			r.Header.Set("If-Range", etag)
		}
		want := string(content[first : last+1])
		if first/blockSize <= damaged/blockSize && damaged/blockSize <= last/blockSize {
			want = ""
		}
		w := httptest.NewRecorder()
		if refused := l.Serve(w, r); w.Body.String() != want || (refused != nil) != (want == "") {
			t.Errorf("bytes %d-%d with byte %d damaged: got %d bytes and %v, want %d", first, last, damaged, w.Body.Len(), refused, len(want))
		}
	}
}
