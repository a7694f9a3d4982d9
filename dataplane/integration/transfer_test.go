package integration

import (
	"bytes"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/netx"
)

func TestBufferedResponseIsWholeOrAbsent(t *testing.T) {
	for _, size := range []int{100, 5 << 10, 100 << 10} {
		for _, want := range []Fault{Timeout, Network} {
			for _, announced := range []bool{false, true} {
				b := newBackend(t)
				b.answer = func(w http.ResponseWriter, r *http.Request) {
					if announced {
						w.Header().Set("Content-Length", strconv.Itoa(size+1))
					}
					_, _ = w.Write(make([]byte, size))
					_ = http.NewResponseController(w).Flush()
					if want == Timeout {
						<-r.Context().Done()
					}
					panic(http.ErrAbortHandler)
				}
				f := front{in: integrationOf("HTTP_PROXY", b.URL)}
				if want == Timeout {
					f.in.TimeoutInMillis = new(int32(50))
				}
				if w, fault, err := f.call(t); fault != want || len(w.Header()) > 0 || w.Body.Len() > 0 {
					t.Errorf("%d bytes: got fault %d (%v) after %d bytes, want fault %d and no response", size, fault, err, w.Body.Len(), want)
				}
			}
		}
	}
}

func TestResetBodyIsNeverComplete(t *testing.T) {
	for _, secure := range []bool{false, true} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\nhalf")
			netx.Reset(conn)
		}))
		config := Config{RootCAs: x509.NewCertPool()}
		if secure {
			server.StartTLS()
			config.RootCAs.AddCert(server.Certificate())
		} else {
			server.Start()
		}
		t.Cleanup(server.Close)
		for _, mode := range []string{"BUFFERED", "STREAM"} {
			// During a large upload, a write can be the call that learns of the reset.
			for _, size := range []int{0, 10, 4 << 20} {
				f := front{in: integrationOf("HTTP_PROXY", server.URL), method: "POST", config: config}
				f.in.ResponseTransferMode = &mode
				f.body = bytes.NewReader(make([]byte, size))
				f.length = int64(size)
				if _, fault, err := f.call(t); fault != Network {
					t.Errorf("TLS %t, %s, %d bytes: got fault %d (%v), want a network fault", secure, mode, size, fault, err)
				}
			}
		}
	}
}

// pacedBody is a backend's body that pauses before each of its pieces.
type pacedBody struct {
	done   <-chan struct{}
	pause  time.Duration
	pieces int
}

func (b *pacedBody) Read(p []byte) (int, error) {
	if b.pieces == 0 {
		return 0, io.EOF
	}
	b.pieces--
	select {
	case <-time.After(b.pause):
		return len(p), nil
	case <-b.done:
		return 0, io.ErrUnexpectedEOF
	}
}

// The times in this test are simulated.
func TestStreamLimits(t *testing.T) {
	for _, c := range []struct {
		name  string
		body  pacedBody
		want  Fault
		after time.Duration
	}{
		{"long stream", pacedBody{pause: 4 * time.Minute, pieces: 3}, None, 12 * time.Minute},
		{"timeout", pacedBody{pause: 4 * time.Minute, pieces: 4}, Timeout, 15 * time.Minute},
		{"idle", pacedBody{pause: 6 * time.Minute, pieces: 1}, Timeout, 5 * time.Minute},
		{"10 MB at full speed", pacedBody{pieces: 10 << 20 / streamBufferSize}, None, 0},
		{"the rest at 2 MB/s", pacedBody{pieces: 16 << 20 / streamBufferSize}, None, 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			in := integrationOf("HTTP_PROXY", "http://backend.test")
			in.ResponseTransferMode = new("STREAM")
			in.TimeoutInMillis = new(int32(900_000))
			call := &Call{Request: httptest.NewRequest("GET", "/", nil), Integration: mapping.Compile(in, mapping.API{})}
			s := newStream(&httptest.ResponseRecorder{}, call)
			defer s.close()
			c.body.done = s.limit.Done()
			began := time.Now()
			fault, err := s.respond(200, -1, &c.body)
			if took := time.Since(began).Round(time.Second); fault != c.want || took != c.after {
				t.Errorf("%s: got fault %d (%v) after %v, want fault %d after %v", c.name, fault, err, took, c.want, c.after)
			}
		})
	}
}

func FuzzTextChecker(f *testing.F) {
	for _, seed := range []string{"", "né €𝄞", "\xf0\x9d\x84", "a\xe2\x82b", "\xff", "\xed\xa0\x80", "€\x80"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, split := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
			checker := &checkedReader{Reader: split(bytes.NewReader(body))}
			if _, _ = io.Copy(io.Discard, checker); checker.isText() != utf8.Valid(body) {
				t.Errorf("%q: isText is %v", body, checker.isText())
			}
		}
	})
}
