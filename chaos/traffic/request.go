package traffic

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"compress/zlib"
	"context"
	"hash/fnv"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestclass"
)

// maxSearchedBytes limits the part of a body in which Request.Expected is looked for. It is API Gateway's limit for a
// response.
const maxSearchedBytes = 10 << 20

// Request is an HTTPS request to an API.
type Request struct {
	Method, Host string
	// Plain selects HTTP instead of HTTPS.
	Plain bool
	// Path is the escaped path, beginning with the stage. It may end in a query.
	Path   string
	Header http.Header
	Body   []byte
	// Expected, if set, is a string to look for in the body of each response.
	Expected string
	// Uncached asks the edge to ignore its cached responses and authorizer results.
	Uncached bool
	// IsSample is true if the request only looks whether a change has arrived, so that its denial is expected.
	IsSample bool
	// Sign, if set, signs each copy of the request just before it is sent.
	Sign func(*http.Request) error
}

// String returns the method and the path, such as "GET /prod/pets".
func (r Request) String() string { return r.Method + " " + r.Path }

func (r Request) scheme() string {
	if r.Plain {
		return "http"
	}
	return "https"
}

// RoundTrip sends the request over a connection, and describes the response in line.
func (r Request) RoundTrip(ctx context.Context, conn http.RoundTripper, line *history.Line) error {
	request, err := http.NewRequestWithContext(ctx, r.Method, r.scheme()+"://"+r.Host+r.Path, bytes.NewReader(r.Body))
	if err != nil {
		return err
	}
	if r.Header != nil {
		request.Header = r.Header.Clone()
	}
	request.Header.Set(requestclass.Header, requestclass.Plain)
	if r.Uncached {
		request.Header.Set(requestclass.Header, requestclass.Uncached)
	}
	if r.IsSample {
		request.Header.Add(requestclass.Header, requestclass.Sample)
	}
	if r.Sign != nil {
		if err := r.Sign(request); err != nil {
			return err
		}
	}
	response, err := conn.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body := fnv.New64a()
	if r.Expected != "" {
		start, err := io.ReadAll(io.LimitReader(io.TeeReader(response.Body, body), maxSearchedBytes))
		if err != nil {
			return err
		}
		line.Matched = bytes.Contains(decompress(start, response.Header), []byte(r.Expected))
	}
	if _, err := io.Copy(body, response.Body); err != nil {
		return err
	}
	line.Outcome = history.OK
	line.Target = cmp.Or(response.Header.Get("x-postern-edge"), AnyEdge)
	if !isFromEdge(response) {
		line.Target = NoEdge
	}
	// The version stays 0 if the edge runs with --postern-headers=off.
	line.Version, _ = strconv.ParseUint(response.Header.Get("x-postern-version"), 10, 64)
	line.Status = response.StatusCode
	report, reported := requestclass.OfResponse(response.StatusCode, response.Header)
	line.Class = report.Class
	line.Reserves = report.Reserves
	line.Unreported = !reported
	line.Value = nameDecision(response, report.Class)
	line.Digest = strconv.FormatUint(body.Sum64(), 16)
	return nil
}

// decompress undoes the Content-Encoding of a body, up to maxSearchedBytes. It returns the body itself if the encoding is
// unknown, and the part that it could read if the body is damaged.
func decompress(body []byte, header http.Header) []byte {
	var plain io.Reader
	var err error
	switch strings.ToLower(header.Get("Content-Encoding")) {
	case "gzip":
		plain, err = gzip.NewReader(bytes.NewReader(body))
	case "deflate":
		plain, err = zlib.NewReader(bytes.NewReader(body))
	default:
		return body
	}
	if err != nil {
		return nil
	}
	start, _ := io.ReadAll(io.LimitReader(plain, maxSearchedBytes))
	return start
}

// NoEdge is the Target and the Value of a response that did not come from an edge, such as a load balancer's redirect.
const NoEdge = "not from an edge"

// isFromEdge reports whether a response has a header of an edge. An edge that runs with --postern-headers=off still
// sends API Gateway's headers.
func isFromEdge(response *http.Response) bool {
	names := []string{"x-postern-edge", "x-amzn-RequestId", "x-amzn-ErrorType"}
	return slices.ContainsFunc(names, func(name string) bool { return response.Header.Get(name) != "" })
}

// nameDecision names what the edge has decided, for people. Only the class says whether the request has succeeded.
func nameDecision(response *http.Response, class requestclass.Class) string {
	status := response.StatusCode
	switch {
	case !isFromEdge(response):
		return NoEdge
	case class != requestclass.Denied && !requestclass.IsGatewayResponse(response.Header):
		return history.Allowed
	case class == requestclass.Failed:
		return history.Broken
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return history.Denied
	case status == http.StatusTooManyRequests:
		return history.Throttled
	}
	return history.Rejected
}
