package objects

import (
	"net/http"
	"strconv"
	"strings"
)

// requestedRange returns the range of bytes that http.ServeContent will send for a request, so that a
// ranged download needs to verify only the blocks that it reads. Unless the request asks for exactly one
// simple range, the result covers the whole object.
func requestedRange(r *http.Request, etag string, size int64) (start, end int64) {
	spec, found := strings.CutPrefix(r.Header.Get("Range"), "bytes=")
	if condition := r.Header.Get("If-Range"); !found || condition != "" && condition != etag {
		return 0, size
	}
	from, to, _ := strings.Cut(spec, "-")
	first, firstErr := strconv.ParseInt(from, 10, 64)
	last, lastErr := strconv.ParseInt(to, 10, 64)
	switch {
	case firstErr == nil && to == "":
		return first, size
	case firstErr == nil && lastErr == nil:
		return first, min(last, size-1) + 1
	case from == "" && lastErr == nil && last >= 0:
		return max(size-last, 0), size
	}
	return 0, size
}
