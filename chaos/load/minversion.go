package load

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"

	"github.com/posternhq/postern/chaos/history"
)

// invokeWithMinVersion calls the shop API, and demands the version of that API's last acknowledged deployment.
func (l *Load) invokeWithMinVersion(ctx context.Context, c *client, _ int) {
	version := l.shop.acknowledged.Load()
	line := history.Line{Kind: history.Insist, Client: c.name, Target: c.target.Name, Key: "deployment/" + l.shop.id, MinVersion: version}
	header := http.Header{"X-Postern-Min-Index": {strconv.FormatUint(version, 10)}}
	answered := l.cfg.Record.BeginCall(line)
	resp, body, err := l.getFromEdge(ctx, l.shop.host(), c.target, header)
	answered(func(line *history.Line) {
		if err != nil {
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		}
		line.Version, _ = strconv.ParseUint(resp.Header.Get("x-postern-version"), 10, 64)
		recordMinVersionResponse(line, resp.StatusCode, resp.Header, body)
	})
}

// recordMinVersionResponse records the response to a request that demanded a version.
func recordMinVersionResponse(line *history.Line, status int, header http.Header, body []byte) {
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
