package edge

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"
)

// watched records whether it was read to the end.
type watched struct {
	io.Reader
	sent atomic.Bool
}

func (b *watched) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if err == io.EOF {
		b.sent.Store(true)
	}
	return n, err
}

// The client has sent its whole body by the time the response begins, and receives the whole response. This
// holds whichever component responds, and whether or not that component needs the body. A hundred requests
// share one HTTP/2 connection.
func TestNoAnswerBeforeTheRequestEnds(t *testing.T) {
	long := strings.Repeat("x", 100<<10)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		_, _ = io.WriteString(w, long)
		_, _ = io.Copy(io.Discard, r.Body)
	}))
	defer backend.Close()
	w := proxied(newWorld(), backend.URL)
	w.stages[1].Routes = w.stages[0].Routes // the public API
	r := start(t, w, nil)
	for _, second := range []bool{false, true} {
		client := &http.Transport{ForceAttemptHTTP2: second, TLSClientConfig: &tls.Config{RootCAs: r.pool, ServerName: publicHost}}
		defer client.CloseIdleConnections()
		for _, c := range []struct {
			path   string
			status int
			answer string
		}{
			{"/prod/pets", 201, `{"mock":201}`},
			{"/prod/none", 403, `{"message":"Missing Authentication Token"}`},
			{"/prod/proxy/early", 200, long},
		} {
			t.Run(fmt.Sprintf("HTTP/2 %v, %s", second, c.path), func(t *testing.T) {
				var all errgroup.Group
				all.SetLimit(100)
				for i := range 100 {
					all.Go(func() error {
						body := &watched{Reader: strings.NewReader(strings.Repeat("y", []int{10, 20 << 10, 150 << 10, 600 << 10}[i%4]))}
						req, err := http.NewRequestWithContext(t.Context(), "POST", fmt.Sprintf("https://127.0.0.1:%d%s", r.port, c.path), body)
						if err != nil {
							return err
						}
						req.Host = publicHost
						req.Header.Set("Content-Type", "application/json")
						res, err := client.RoundTrip(req)
						if err != nil {
							return err
						}
						defer res.Body.Close()
						if !body.sent.Load() {
							return fmt.Errorf("request %d was answered before it was sent", i)
						}
						answer, err := io.ReadAll(res.Body)
						if err != nil || (res.ProtoMajor == 2) != second || res.StatusCode != c.status || string(answer) != c.answer {
							return fmt.Errorf("request %d: %s %d %.100s, %w", i, res.Proto, res.StatusCode, answer, err)
						}
						return nil
					})
				}
				if err := all.Wait(); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// A client that asks for permission before sending a body is refused immediately. In this test, the client
// would otherwise wait forever.
func TestRefusalBeforeTheBody(t *testing.T) {
	w := newWorld()
	w.stages[1].Routes = w.stages[0].Routes // the public API
	r := start(t, w, nil)
	c, err := tls.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", r.port), &tls.Config{RootCAs: r.pool, ServerName: publicHost})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprintf(c, "POST /prod/none HTTP/1.1\r\nHost: %s\r\nContent-Length: 20000000\r\nExpect: 100-continue\r\n\r\n", publicHost)
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if answer, err := io.ReadAll(res.Body); err != nil || res.StatusCode != 403 || !res.Close {
		t.Errorf("%d %s, %v; want 403, and an end of the connection", res.StatusCode, answer, err)
	}
}
