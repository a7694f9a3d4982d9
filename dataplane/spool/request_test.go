package spool

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/posternhq/postern/internal/fairshare"
)

// posted returns a request with a body of random bytes, and the reader from which that body comes.
func posted(size int, isChunked bool) (r *http.Request, content []byte, source *bytes.Reader) {
	content = make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	source = bytes.NewReader(content)
	r = httptest.NewRequest(http.MethodPost, "/", source)
	if isChunked {
		r.ContentLength = -1
	}
	return r, content, source
}

func TestReceivedBodyCanBeUsedInEveryWay(t *testing.T) {
	for _, size := range []int{0, 1, tinyBody, BlockSize, 5*BlockSize + 1} {
		for _, isChunked := range []bool{false, true} {
			r, want, _ := posted(size, isChunked)
			store := NewStore(Config{Memory: 100 * BlockSize, Dir: t.TempDir()})
			body := store.NewRequest(r)
			if err := errors.Join(body.Receive("api", nil), body.Receive("api", nil)); err != nil || body.Discard() != nil {
				t.Fatalf("%d bytes have not arrived: %v", size, err)
			}
			check := func(use string, got []byte, err error) {
				if err != nil || !bytes.Equal(got, want) {
					t.Errorf("%d bytes, chunked %t: %s gave %d bytes and the error %v", size, isChunked, use, len(got), err)
				}
			}
			var out http.Request
			body.AttachTo(&out)
			if out.ContentLength != int64(size) || (out.Body == http.NoBody) != (size == 0) ||
				(out.GetBody == nil) != (r.ContentLength == 0) {
				t.Errorf("%d bytes: the backend's request is %+v", size, out)
			}
			got, err := io.ReadAll(out.Body)
			check("AttachTo", got, err)
			var copied bytes.Buffer
			err = body.CopyTo(&copied)
			check("CopyTo", copied.Bytes(), err)
			if sum, err := body.SHA256(); err != nil || sum != sha256.Sum256(want) {
				t.Errorf("%d bytes: got the hash %x and the error %v", size, sum, err)
			}
			late := body.Open()
			got, err = body.Pin()
			check("Pin", got, err)
			body.Release()
			if _, err := late.Read(nil); size > 0 && !errors.Is(err, os.ErrClosed) || store.MemoryUsed() != 0 {
				t.Errorf("%d bytes: after Release, a read got %v, and %d bytes are in use", size, err, store.MemoryUsed())
			}
		}
	}
}

func TestLimitsOfRequests(t *testing.T) {
	const plenty = 100 << 20
	for _, tt := range []struct {
		size      int
		isChunked bool
		memory    int64
		want      error
	}{
		{MaxRequest, false, plenty, nil},
		{MaxRequest + 1, false, 1, ErrTooLarge},
		{MaxRequest + 1, true, plenty, ErrTooLarge},
		{BlockSize, true, 1, nil},
		{BlockSize + 1, false, 1, ErrFull},
	} {
		r, _, source := posted(tt.size, tt.isChunked)
		body := NewStore(Config{Memory: tt.memory, Disk: 1, Dir: t.TempDir()}).NewRequest(r)
		if err := body.Receive("api", nil); !errors.Is(err, tt.want) || body.Discard() != nil || source.Len() != 0 {
			t.Errorf("%+v: got %v, and %d bytes are unread", tt, err, source.Len())
		}
		body.Release()
	}
	r, _, _ := posted(1<<20, false)
	quota := fairshare.UnverifiedBodies(plenty, MaxRequest)
	body := NewStore(Config{Memory: plenty}).NewRequest(r)
	defer body.Release()
	if err := body.Receive("api", new(quota.Claim("key"))); err != nil || quota.Used() == 0 {
		t.Errorf("got %v, and %d bytes count against the quota", err, quota.Used())
	}
}

func TestRefusalDoesNotAskForTheBody(t *testing.T) {
	for major, wantRead := range map[int]bool{1: false, 2: true} {
		r, _, source := posted(10, false)
		r.ProtoMajor = major
		r.Header.Set("Expect", "100-continue")
		if got := NewStore(Config{}).NewRequest(r).Discard() == nil; got != wantRead || (source.Len() == 0) != wantRead {
			t.Errorf("HTTP/%d: Discard returned %t, and left %d bytes", major, got, source.Len())
		}
	}
}
