package integration

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

// Invalid bytes are replaced wherever they are, and the backend gets the resulting length.
func TestLargeBodiesAsText(t *testing.T) {
	b := newBackend(t)
	// Multibyte characters straddle all buffer boundaries.
	text := strings.Repeat("né €𝄞 ", 9<<10)
	for _, c := range []struct {
		name, in, want string
		// known reports whether the client announces the length.
		known bool
	}{
		{"valid", text, text, true},
		{"valid, of unknown length", text, text, false},
		{"damaged", "\xff\xd8" + text, "\uFFFD\uFFFD" + text, true},
		{"damaged, of unknown length", "\xff\xd8" + text, "\uFFFD\uFFFD" + text, false},
		{"damaged at the end", text + "\xff", text + "\uFFFD", true},
		{"damaged at the end, of unknown length", text + "\xff", text + "\uFFFD", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := front{in: integrationOf("HTTP_PROXY", b.URL), method: "POST", header: http.Header{"Content-Type": {"text/plain"}}, body: io.MultiReader(strings.NewReader(c.in))}
			f.length = -1
			if c.known {
				f.length = int64(len(c.in))
			}
			b.answer = func(w http.ResponseWriter, _ *http.Request) {
				if c.known {
					w.Header().Set("Content-Length", strconv.Itoa(len(c.in)))
				}
				_, _ = io.WriteString(w, c.in)
			}
			w := f.must(t)
			if b.got.body != c.want || b.got.length != int64(len(c.want)) {
				t.Errorf("the backend got %d bytes, %d announced; want %d", len(b.got.body), b.got.length, len(c.want))
			}
			length := w.Header().Get("Content-Length")
			if w.Body.String() != c.want || length != strconv.Itoa(len(c.want)) {
				t.Errorf("the client got %d bytes, %q announced; want %d", w.Body.Len(), length, len(c.want))
			}
		})
	}
	// With a binary type nothing changes.
	f := front{in: integrationOf("HTTP_PROXY", b.URL), method: "POST", header: http.Header{"Content-Type": {"image/png"}, "Accept": {"image/png"}}, binary: []string{"image/png"}}
	f.in.TimeoutInMillis = proto.Int32(5000)
	f.body = strings.NewReader(text + "\xff")
	b.answer = func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "image/png")
		_, _ = io.WriteString(w, text+"\xff")
	}
	if w := f.must(t); b.got.body != text+"\xff" || w.Body.String() != text+"\xff" {
		t.Errorf("binary: the backend got %d bytes, the client %d", len(b.got.body), w.Body.Len())
	}
}
