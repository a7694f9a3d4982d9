package http1

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// WriteRequest writes a request as r.Write does.
func WriteRequest(out *bufio.Writer, r *http.Request) error {
	host := r.Host
	if host == "" {
		host = r.URL.Host
	}
	target := r.URL.RequestURI()
	hasBody := r.Body != nil && r.Body != http.NoBody
	switch {
	case !isHost(host), !isToken(r.Method), !isTarget(target),
		r.Close, r.TransferEncoding != nil, r.Trailer != nil,
		hasBody != (r.ContentLength > 0):
		return r.Write(out)
	}
	write := func(parts ...string) {
		for _, s := range parts {
			// Ignore the error here. A bufio.Writer remembers it, and Flush returns it.
			_, _ = out.WriteString(s)
		}
	}
	write(r.Method, " ", target, " HTTP/1.1\r\nHost: ", host, "\r\n")
	if hasBody || r.Method == http.MethodPost || r.Method == http.MethodPut || r.Method == http.MethodPatch {
		var digits [20]byte
		write("Content-Length: ")
		_, _ = out.Write(strconv.AppendInt(digits[:0], r.ContentLength, 10))
		write("\r\n")
	}
	if _, ok := r.Header["User-Agent"]; !ok {
		write("User-Agent: Go-http-client/1.1\r\n")
	}
	var room [24]string
	for _, name := range sorted(r.Header, room[:0]) {
		values := r.Header[name]
		switch name {
		case "Host", "Content-Length", "Transfer-Encoding", "Trailer":
			continue
		case "User-Agent":
			if len(values) == 0 || values[0] == "" {
				continue
			}
			values = values[:1]
		}
		if !isToken(name) {
			continue
		}
		for _, v := range values {
			write(name, ": ", clean(v), "\r\n")
		}
	}
	write("\r\n")
	if !hasBody {
		return nil
	}
	n, err := io.Copy(out, r.Body)
	if closed := r.Body.Close(); err == nil {
		err = closed
	}
	if err == nil && n != r.ContentLength {
		err = errors.New("the length of the request body differs from its Content-Length")
	}
	return err
}

// isTarget reports whether a request target (path and query) consists only of printable ASCII characters
// other than space.
func isTarget(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] >= 0x7f {
			return false
		}
	}
	return true
}

// sorted returns the header names in sorted order, using room as its buffer.
func sorted(h http.Header, room []string) []string {
	for name := range h {
		room = append(room, name)
	}
	slices.Sort(room)
	return room
}

// clean makes a header value safe to write by replacing its line breaks.
func clean(v string) string {
	if strings.Contains(v, "\n") || strings.Contains(v, "\r") {
		v = lineBreaks.Replace(v)
	}
	return strings.Trim(v, " \t\r\n")
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// ReadResponse reads a response as http.ReadResponse does. Its fast path handles heads that fit in the
// reader's buffer.
func ReadResponse(in *bufio.Reader, to *http.Request) (*http.Response, error) {
	if _, err := in.Peek(1); err == io.EOF {
		return nil, io.ErrUnexpectedEOF
	} else if err != nil {
		// Return the error now. If http.ReadResponse read from the connection again, it would get a
		// different error.
		return nil, err
	}
	if to.Method != http.MethodHead {
		data, _ := in.Peek(in.Buffered())
		if res, length := parseResponse(data); res != nil {
			_, _ = in.Discard(length)
			res.Request = to
			if res.Body = http.NoBody; res.ContentLength > 0 {
				res.Body = &answer{in, res.ContentLength}
			}
			return res, nil
		}
	}
	return http.ReadResponse(in, to)
}

// parseResponse parses a response's status line and headers. It returns nil if they are incomplete or use
// anything that this fast path leaves to net/http, such as a body without a Content-Length.
func parseResponse(data []byte) (res *http.Response, length int) {
	text, length := headOf(data)
	line, rest, found := cutLine(text)
	if length == 0 || found != plain {
		return nil, 0
	}
	status, ok := strings.CutPrefix(line, "HTTP/1.1 ")
	code, reason, _ := strings.Cut(status, " ")
	n, err := strconv.ParseUint(code, 10, 16)
	if !ok || len(code) != 3 || err != nil || !hasBody(int(n)) || !isValue(reason) {
		return nil, 0
	}
	m := message{length: -1}
	if m.fields(rest) != plain || m.length < 0 {
		return nil, 0
	}
	return &http.Response{
		Status: status, StatusCode: int(n), Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: m.header, ContentLength: m.length, Close: m.close,
	}, length
}

// answer is a response body.
type answer struct {
	in   *bufio.Reader
	left int64
}

func (a *answer) Read(p []byte) (int, error) {
	if a.left == 0 {
		return 0, io.EOF
	}
	n, err := a.in.Read(p[:min(int64(len(p)), a.left)])
	a.left -= int64(n)
	switch {
	case a.left == 0:
		err = io.EOF
	case err == io.EOF:
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// Close implements io.Closer. It reads nothing.
func (*answer) Close() error { return nil }
