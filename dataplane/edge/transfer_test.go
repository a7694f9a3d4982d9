package edge

import (
	"bytes"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/internal/netx"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	"github.com/posternhq/postern/test/poll"
)

const proxyURL = "https://" + privateHost + "/prod/proxy/"

// transferWorld returns a world whose /proxy/{proxy+} calls a backend in the given transfer mode.
func transferWorld(t *testing.T, mode string, backend http.HandlerFunc) *world {
	server := httptest.NewServer(backend)
	t.Cleanup(server.Close)
	w := proxied(newWorld(), server.URL)
	in := w.route(0, "ANY", "/proxy/{proxy+}").GetMethod().GetMethodIntegration()
	in.ResponseTransferMode = &mode
	return w
}

// The backend sends each piece only after the client has received the previous one.
func TestStreamPassesEachPieceOn(t *testing.T) {
	pieces := make(chan string)
	defer close(pieces)
	w := transferWorld(t, "STREAM", func(w http.ResponseWriter, _ *http.Request) {
		for {
			_ = http.NewResponseController(w).Flush()
			switch piece := <-pieces; piece {
			case "":
				return
			case "fail":
				panic(http.ErrAbortHandler)
			default:
				_, _ = io.WriteString(w, piece)
			}
		}
	})
	// A stream ignores compression and the cache.
	w.stages[0].MinimumCompressionSize = new(int32(0))
	w.stages[0].CacheClusterSize = "0.5"
	w.stages[0].MethodSettings = map[string]*apigatewayv1.MethodSetting{"*/*": {CachingEnabled: new(true)}}
	w.accessLog("$context.integration.responseTransferMode $context.integration.timeToAllHeaders $context.integration.timeToFirstContent")
	r := start(t, w, quiet)
	// The header Proxy-Connection makes net/http serve the request instead of package http1.
	for _, header := range []string{"X-Ordinary", "Proxy-Connection"} {
		for _, last := range []string{"", "fail"} {
			request, _ := http.NewRequestWithContext(t.Context(), "GET", proxyURL+"x", nil)
			request.Header.Set(header, "keep-alive")
			res, err := r.client(clientA, eniA).Do(request)
			if err != nil || res.ContentLength != -1 || res.Uncompressed {
				t.Fatalf("got %v and the error %v, want a chunked response without compression", res, err)
			}
			for _, want := range []string{"a", "\xff\x00"} {
				pieces <- want
				got := make([]byte, len(want))
				if _, err := io.ReadFull(res.Body, got); err != nil || string(got) != want {
					t.Fatalf("got %q and the error %v, want %q", got, err, want)
				}
			}
			pieces <- last
			if _, err := io.ReadAll(res.Body); (err != nil) != (last == "fail") {
				t.Errorf("after %q, the body ended with the error %v", last, err)
			}
			_ = res.Body.Close()
		}
	}
	line := r.ReadLogs(&edgev1.LogQuery{ApiId: privateAPI, Stage: "prod"}).GetRequests()[0].GetLines()[0].GetText()
	if !strings.HasPrefix(line, "STREAMED ") || strings.Contains(line, "-") {
		t.Errorf("the access log has %q, want STREAMED and two times", line)
	}
}

// HTTP/1.0, which nginx uses by default, has no chunks that could show an incomplete stream.
func TestBrokenStreamResetsAnOldClient(t *testing.T) {
	r := start(t, transferWorld(t, "STREAM", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "half")
		_ = http.NewResponseController(w).Flush()
		if r.URL.Path == "/broken" {
			panic(http.ErrAbortHandler)
		}
	}), quiet)
	transport := r.client(clientA, eniA).Transport.(*http.Transport)
	for _, path := range []string{"whole", "broken"} {
		raw, err := transport.DialContext(t.Context(), "tcp", "")
		if err != nil {
			t.Fatal(err)
		}
		conn := tls.Client(raw, transport.TLSClientConfig)
		_, _ = io.WriteString(conn, "GET /prod/proxy/"+path+" HTTP/1.0\r\nHost: "+privateHost+"\r\n\r\n")
		if got, err := io.ReadAll(conn); (err != nil) != (path == "broken") || err == nil && !bytes.HasSuffix(got, []byte("half")) {
			t.Errorf("%s: got %q and the error %v", path, got, err)
		}
		_ = conn.Close()
	}
}

func startWithBodyLimits(t *testing.T, w *world, limits spool.Config) (*running, *spool.Store) {
	backends := integration.New(integration.Config{Network: netx.Host(), Bodies: limits})
	t.Cleanup(backends.Close)
	return start(t, w, func(c *Config) { c.Backends = backends }), backends.Responses()
}

func TestSlowClientsStayWithinTheMemoryLimit(t *testing.T) {
	const limit = 1 << 20
	want := bytes.Repeat([]byte("0123456789"), integration.MaxBody/10)
	w := transferWorld(t, "BUFFERED", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(want) })
	r, store := startWithBodyLimits(t, w, spool.Config{Memory: limit, Dir: t.TempDir()})
	client := r.client(clientA, eniA)
	client.Timeout = 0
	var waiting []*http.Response
	for range 3 {
		res, err := client.Get(proxyURL + "x")
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		waiting = append(waiting, res)
	}
	if store.MemoryUsed() > limit || store.DiskUsed() == 0 {
		t.Errorf("%d bytes are in memory and %d in files, want at most %d in memory", store.MemoryUsed(), store.DiskUsed(), limit)
	}
	_ = waiting[0].Body.Close()
	for _, res := range waiting[1:] {
		if got, err := io.ReadAll(res.Body); err != nil || !bytes.Equal(got, want) {
			t.Errorf("got status %d, %d bytes and the error %v, want the backend's body", res.StatusCode, len(got), err)
		}
	}
	poll.Until(t, "all bodies are released", func() bool { return store.MemoryUsed() == 0 && store.DiskUsed() == 0 })
}

func TestResponseWithoutRoomGets503(t *testing.T) {
	w := transferWorld(t, "BUFFERED", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Backend", "yes")
		// The conversion to text triples the size of the body "grows".
		size := map[string]int{"/small": 100, "/grows": spool.BlockSize, "/large": 2 * spool.BlockSize}[r.URL.Path]
		_, _ = w.Write(bytes.Repeat([]byte{0xff}, size))
	})
	r, _ := startWithBodyLimits(t, w, spool.Config{Memory: 1, Dir: filepath.Join(t.TempDir(), "missing")})
	for path, want := range map[string]int{"small": 200, "grows": 503, "large": 503} {
		c := privateCall()
		c.path = "/prod/proxy/" + path
		if res := r.must(c); res.status != want || (res.header.Get("X-Backend") != "") != (want == 200) {
			t.Errorf("%s: got %d with %v, want %d", path, res.status, res.header, want)
		}
	}
}
