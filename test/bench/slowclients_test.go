package bench

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/test/bench/usage"
	"github.com/posternhq/postern/test/tenant"
)

// BenchmarkSlowClients measures an edge's peak memory while 1,000 clients have read only the headers of their 10 MB
// responses. It needs 10 GB of space for temporary files.
func BenchmarkSlowClients(b *testing.B) {
	needsProc(b)
	body := bytes.Repeat([]byte("x"), integration.MaxBody)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) }))
	defer backend.Close()
	for _, mode := range []string{"BUFFERED", "STREAM"} {
		b.Run(mode, func(b *testing.B) {
			c := cluster(b, 1, 1)
			t, err := tenant.New(soon(b), c)
			if err != nil {
				b.Fatal(err)
			}
			deploy(b, c, t, "test", call{"PUT", "/methods/GET/integration", map[string]any{
				"type": "HTTP_PROXY", "httpMethod": "GET", "uri": backend.URL, "responseTransferMode": mode,
			}})
			var group errgroup.Group
			group.SetLimit(100)
			for range 1000 {
				conn, err := t.Dial(b.Context(), c.Edges[0])
				if err != nil {
					b.Fatal(err)
				}
				defer conn.Close()
				group.Go(func() error {
					slow, err := newClient(conn, t.Name)
					if err != nil {
						return err
					}
					return slow.readOnlyHeaders()
				})
			}
			if err := group.Wait(); err != nil {
				b.Fatal(err)
			}
			_, peak := usage.Resident(c.Edges[0].PID())
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(peak>>20), "peak-MiB")
		})
	}
}

// readOnlyHeaders sends the request, and leaves the body of its response unread.
func (c *client) readOnlyHeaders() error {
	if _, err := c.conn.Write(c.request); err != nil {
		return err
	}
	res, err := http.ReadResponse(c.in, nil)
	if err == nil && res.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(res.Body)
		return fmt.Errorf("%w: %s %s %s", errAnswer, res.Status, text, res.Header.Get("X-Postern-Warning"))
	}
	return err
}
