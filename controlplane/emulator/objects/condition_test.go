package objects

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// with is like do, for a request with headers, which are given as names and values in turn.
func (l *lab) with(method, target, body, want string, headers ...string) *httptest.ResponseRecorder {
	l.Helper()
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	refused := l.Serve(w, r)
	got := http.StatusText(w.Code)
	if refused != nil {
		got = cmp.Or(refused.Code, refused.Kind.String())
	}
	if got != want {
		l.Fatalf("%s %s %q: %s (%v), want %s", method, target, headers, got, refused, want)
	}
	return w
}

func TestConditionalReads(t *testing.T) {
	const (
		past   = "Mon, 01 Jan 2001 00:00:00 GMT"
		future = "Fri, 01 Jan 2999 00:00:00 GMT"
	)
	l := newLab(t)
	l.do("PUT", "/bucket", "", "OK")
	etag := l.with("PUT", "/bucket/a", "hello", "OK", "X-Amz-Checksum-Crc32", "NhCmhg==").Header().Get("ETag")
	for _, c := range []struct {
		want    string
		headers []string
	}{
		{"OK", []string{"If-Match", etag}},
		{"OK", []string{"If-Match", strings.Trim(etag, `"`)}},
		{"OK", []string{"If-Match", etag, "If-Unmodified-Since", past}},
		{"OK", []string{"If-None-Match", `"other"`, "If-Modified-Since", future}},
		{"OK", []string{"If-Modified-Since", past}},
		{"PreconditionFailed", []string{"If-Match", `"other"`}},
		{"PreconditionFailed", []string{"If-Unmodified-Since", past}},
		{"Not Modified", []string{"If-None-Match", `"other", ` + etag}},
		{"Not Modified", []string{"If-Modified-Since", future}},
	} {
		l.with("GET", "/bucket/a", "", c.want, c.headers...)
		l.with("HEAD", "/bucket/a", "", c.want, c.headers...)
		copying := []string{"X-Amz-Copy-Source", "/bucket/a"}
		for i := 0; i < len(c.headers); i += 2 {
			copying = append(copying, "X-Amz-Copy-Source-"+c.headers[i], c.headers[i+1])
		}
		l.with("PUT", "/bucket/b", "", strings.Replace(c.want, "Not Modified", "PreconditionFailed", 1), copying...)
	}
	// SDKs would compare a checksum with the empty body.
	w := l.with("GET", "/bucket/a", "", "Not Modified", "If-None-Match", etag, "X-Amz-Checksum-Mode", "ENABLED")
	if w.Header().Get("X-Amz-Checksum-Crc32") != "" || w.Header().Get("ETag") != etag {
		t.Errorf("304 has the headers %v, want the ETag and no checksum", w.Header())
	}
	l.with("GET", "/bucket/a", "", "range", "Range", "bytes=5-")
}

func TestConditionalWrites(t *testing.T) {
	l := newLab(t)
	l.do("PUT", "/bucket", "", "OK")
	l.with("PUT", "/bucket/a", "one", "NoSuchKey", "If-Match", `"x"`)
	etag := l.with("PUT", "/bucket/a", "one", "OK", "If-None-Match", "*").Header().Get("ETag")
	l.with("PUT", "/bucket/a", "two", "unsupported", "If-None-Match", etag)
	l.do("PUT", "/bucket/source", "copied", "OK")
	_, id, _ := strings.Cut(l.do("POST", "/bucket/a?uploads", "", "OK").Body.String(), "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	part := l.do("PUT", "/bucket/a?partNumber=1&uploadId="+id, "part", "OK").Header().Get("ETag")
	parts := "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + part + "</ETag></Part></CompleteMultipartUpload>"
	for _, condition := range [][2]string{{"If-None-Match", "*"}, {"If-Match", `"other"`}, {"If-Match", `""`}} {
		l.with("PUT", "/bucket/a", "two", "PreconditionFailed", condition[:]...)
		l.with("PUT", "/bucket/a", "", "PreconditionFailed", condition[0], condition[1], "X-Amz-Copy-Source", "/bucket/source")
		l.with("POST", "/bucket/a?uploadId="+id, parts, "PreconditionFailed", condition[:]...)
	}
	l.with("DELETE", "/bucket/a", "", "PreconditionFailed", "If-Match", `"other"`)
	l.with("DELETE", "/bucket/a", "", "unsupported", "X-Amz-If-Match-Size", "3")
	const batch = "<Delete><Object><Key>a</Key><ETag>other</ETag></Object><Object><Key>source</Key></Object></Delete>"
	result := l.do("POST", "/bucket?delete", batch, "OK").Body.String()
	if !strings.Contains(result, "<Deleted><Key>source</Key></Deleted><Error><Key>a</Key><Code>PreconditionFailed</Code>") {
		t.Errorf("the result of DeleteObjects is %s", result)
	}
	if got := l.do("GET", "/bucket/a", "", "OK").Body.String(); got != "one" {
		t.Fatalf("a refused write has changed the object to %q", got)
	}
	l.with("POST", "/bucket/a?uploadId="+id, parts, "OK", "If-Match", etag)
	l.with("DELETE", "/bucket/a", "", "No Content", "If-Match", l.do("HEAD", "/bucket/a", "", "OK").Header().Get("ETag"))
	l.do("GET", "/bucket/a", "", "NoSuchKey")
}

// The AWS CLI needs the length of every object, and net/http omits it if there is a Content-Encoding.
func TestEncodedObjectHasLength(t *testing.T) {
	l := newLab(t)
	l.do("PUT", "/bucket", "", "OK")
	l.with("PUT", "/bucket/a", "hello", "OK", "Content-Encoding", "gzip")
	for _, method := range []string{"GET", "HEAD"} {
		header := l.do(method, "/bucket/a", "", "OK").Header()
		if header.Get("Content-Length") != "5" || header.Get("Content-Encoding") != "gzip" {
			t.Errorf("%s: the headers are %v", method, header)
		}
	}
}
