package load

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"github.com/posternhq/postern/chaos/history"
)

// MinVersionEvery is how many ticks of a client pass between two requests that demand a version.
const MinVersionEvery = 4

// maybeInvokeWithMinVersion calls the shop API, and demands the version of that API's last acknowledged deployment.
func (l *Load) maybeInvokeWithMinVersion(ctx context.Context, c *client, n int) {
	if n%MinVersionEvery != 0 {
		return
	}
	line, header := NewMinVersionRequest(c.name, c.target.Name, l.shop.id, l.shop.acknowledged.Load())
	answered := l.cfg.Record.BeginCall(line)
	resp, body, err := l.getFromEdge(ctx, l.shop.host(), edgeDialer(c.target), header)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		line.Version, _ = strconv.ParseUint(resp.Header.Get("x-postern-version"), 10, 64)
		RecordMinVersionResponse(line, resp.StatusCode, resp.Header, body)
	})
}

// NewMinVersionRequest returns the history line and the header of a request that demands a version from an edge.
func NewMinVersionRequest(client, edge, api string, version uint64) (history.Line, http.Header) {
	line := history.Line{Kind: history.Insist, Client: client, Target: edge, Key: "deployment/" + api, MinVersion: version}
	return line, http.Header{"X-Postern-Min-Index": {strconv.FormatUint(version, 10)}}
}

// RecordMinVersionResponse records the response to a request that demanded a version.
func RecordMinVersionResponse(line *history.Line, status int, header http.Header, body []byte) {
	switch {
	case status == http.StatusOK:
		var said struct{ Number string }
		// A malformed body leaves the number empty, which the checkers report.
		_ = json.Unmarshal(body, &said)
		line.Outcome, line.Values = history.OK, []string{header.Get("x-number"), said.Number}
	case status/100 == 4:
		line.Outcome, line.Error = history.Refused, string(body)
	case status == http.StatusServiceUnavailable && header.Get("Retry-After") != "":
		line.Outcome, line.Value = history.Failed, history.Behind
	default:
		line.Outcome, line.Error = history.Failed, fmt.Sprintf("%d %s", status, body)
	}
}
