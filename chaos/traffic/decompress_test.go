package traffic

import (
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"io"
	"net/http"
	"testing"
)

func TestDecompress(t *testing.T) {
	const text = "version 2"
	var gzipped, deflated bytes.Buffer
	for _, w := range []io.WriteCloser{gzip.NewWriter(&gzipped), zlib.NewWriter(&deflated)} {
		_, _ = io.WriteString(w, text)
		_ = w.Close()
	}
	for encoding, body := range map[string][]byte{"": []byte(text), "GZIP": gzipped.Bytes(), "deflate": deflated.Bytes()} {
		if got := decompress(body, http.Header{"Content-Encoding": {encoding}}); string(got) != text {
			t.Errorf("Content-Encoding %q: got %q, want %q", encoding, got, text)
		}
	}
	if got := decompress([]byte(text), http.Header{"Content-Encoding": {"gzip"}}); len(got) != 0 {
		t.Errorf("a body that is not gzip: got %q, want nothing", got)
	}
}
