package objects

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/emulator/s3"
	"github.com/posternhq/postern/controlplane/service"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// inProcess calls the service without a network.
type inProcess struct {
	grpc.ClientConnInterface
	server s3v1.S3Server
}

func (c inProcess) Invoke(ctx context.Context, method string, in, out any, _ ...grpc.CallOption) error {
	for _, m := range s3v1.S3_ServiceDesc.Methods {
		if !strings.HasSuffix(method, "/"+m.MethodName) {
			continue
		}
		answer, err := m.Handler(c.server, ctx, func(req any) error { proto.Merge(req.(proto.Message), in.(proto.Message)); return nil }, nil)
		if err == nil {
			proto.Merge(out.(proto.Message), answer.(proto.Message))
		}
		return err
	}
	return errors.New("no such method: " + method)
}

type lab struct {
	*testing.T
	*Objects
	full error
}

func newLab(t *testing.T) *lab {
	cluster := servicetest.NewCluster()
	l := &lab{T: t}
	l.Objects = New(Config{
		Conn:    inProcess{server: s3.New(service.Config{Cluster: cluster})},
		Dir:     t.TempDir(),
		Full:    func() error { return l.full },
		Members: func(context.Context) []Member { return []Member{{ID: "n1", Voter: true}} },
		View:    cluster.ReadView,
		Logger:  slog.New(slog.DiscardHandler),
	})
	return l
}

// do sends a request and returns the response. want is either the status of a successful response or an
// error code.
func (l *lab) do(method, target, body, want string) *httptest.ResponseRecorder {
	l.Helper()
	w := httptest.NewRecorder()
	refused := l.Serve(w, httptest.NewRequest(method, target, strings.NewReader(body)))
	got := http.StatusText(w.Code)
	if refused != nil {
		if got = refused.Code; got == "" {
			got = refused.Kind.String()
		}
	}
	if got != want {
		l.Fatalf("%s %s: %s (%v), want %s", method, target, got, refused, want)
	}
	return w
}

func (l *lab) files() int {
	files, err := os.ReadDir(l.cfg.Dir)
	if err != nil {
		l.Fatal(err)
	}
	return len(files)
}

func TestKeysAndHosts(t *testing.T) {
	l := newLab(t)
	l.do("PUT", "http://localhost/one", "", "OK")
	l.do("PUT", "http://one.s3.us-west-2.amazonaws.com/a/b", "x", "OK")
	l.do("PUT", "http://one.localhost:4780/a/c", "y", "OK")
	for target, want := range map[string]string{
		"http://127.0.0.1/one/a/b": "x", "http://s3.amazonaws.com/one/a/c": "y", "http://one.postern.internal/a/b": "x", "http://postern.internal/one/a/b": "x",
	} {
		if got := l.do("GET", target, "", "OK").Body.String(); got != want {
			t.Errorf("%s is %q, want %q", target, got, want)
		}
	}
	l.do("GET", "http://localhost/one/a", "", "NoSuchKey")
	l.do("GET", "http://localhost/two/a", "", "NoSuchBucket")
	l.do("PUT", "http://localhost/two/a", "x", "NoSuchBucket")
	l.do("PUT", "http://localhost/One", "", "InvalidBucketName")
	l.do("PUT", "http://localhost/one", "", "BucketAlreadyOwnedByYou")
	l.do("DELETE", "http://localhost/one", "", "BucketNotEmpty")
	l.do("PUT", "http://localhost/one/a?acl", "x", "unsupported")
	if l.files() != 2 {
		t.Errorf("%d files, want those of 2 objects", l.files())
	}
}

func TestPagesOfKeys(t *testing.T) {
	l := newLab(t)
	l.do("PUT", "http://localhost/one", "", "OK")
	for _, key := range []string{"a/1", "a/2", "b", "c/1", "d"} {
		l.do("PUT", "http://localhost/one/"+key, key, "OK")
	}
	var names []string
	for token := ""; ; {
		text := l.do("GET", "http://localhost/one?list-type=2&delimiter=/&max-keys=2&continuation-token="+token, "", "OK").Body.String()
		for part := range strings.SplitSeq(text, "<") {
			if name, value, _ := strings.Cut(part, ">"); name == "Key" || name == "Prefix" && value != "" {
				names = append(names, value)
			}
		}
		_, rest, more := strings.Cut(text, "<NextContinuationToken>")
		if token, _, _ = strings.Cut(rest, "<"); !more {
			break
		}
	}
	if got := strings.Join(names, " "); got != "b a/ d c/" { // keys come before prefixes on each page
		t.Errorf("the pages have %s", got)
	}
	l.do("POST", "http://localhost/one?delete", "<Delete><Object><Key>a/1</Key></Object><Object><Key>none</Key></Object></Delete>", "OK")
	l.do("HEAD", "http://localhost/one/a/1", "", "NoSuchKey")
}

func TestParts(t *testing.T) {
	l := newLab(t)
	l.do("PUT", "http://localhost/one", "", "OK")
	started := l.do("POST", "http://localhost/one/k?uploads", "", "OK").Body.String()
	_, id, _ := strings.Cut(started, "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	var parts strings.Builder
	for n, text := range []string{"hello ", "parted ", "world"} {
		tag := l.do("PUT", "http://localhost/one/k?uploadId="+id+"&partNumber="+string(rune('1'+n)), text, "OK").Header().Get("ETag")
		parts.WriteString("<Part><PartNumber>" + string(rune('1'+n)) + "</PartNumber><ETag>" + tag + "</ETag></Part>")
	}
	l.do("GET", "http://localhost/one/k", "", "NoSuchKey")
	l.do("POST", "http://localhost/one/k?uploadId="+id, "<X><Part><PartNumber>9</PartNumber></Part></X>", "InvalidPart")
	l.do("POST", "http://localhost/one/k?uploadId="+id, "<X>"+parts.String()+"</X>", "OK")
	if got := l.do("GET", "http://localhost/one/k", "", "OK").Body.String(); got != "hello parted world" {
		t.Errorf("the parts make %q", got)
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "http://localhost/one/k", nil)
	r.Header.Set("Range", "bytes=4-14")
	if refused := l.Serve(w, r); refused != nil || w.Code != http.StatusPartialContent || w.Body.String() != "o parted wo" {
		t.Errorf("a range over three parts: %d %q", w.Code, w.Body)
	}
	l.do("DELETE", "http://localhost/one/k?uploadId="+id, "", "NoSuchUpload")
}

func TestSettings(t *testing.T) {
	l := newLab(t)
	l.do("PUT", "http://localhost/one", "", "OK")
	l.do("GET", "http://localhost/one?policy", "", "NoSuchBucketPolicy")
	l.do("PUT", "http://localhost/one?policy", "{", "MalformedPolicy")
	l.do("PUT", "http://localhost/one?policy", `{"a":1}`, "MalformedPolicy")
	const document = `{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::one/*"}}`
	l.do("PUT", "http://localhost/one?policy", document, "No Content")
	if got := l.do("GET", "http://localhost/one?policy", "", "OK").Body.String(); got != document {
		t.Errorf("the policy is %s", got)
	}
	l.do("DELETE", "http://localhost/one?policy", "", "No Content")
	l.do("GET", "http://localhost/one?policy", "", "NoSuchBucketPolicy")
	l.do("PUT", "http://localhost/one?versioning", "<VersioningConfiguration><Status>", "MalformedXML")
	l.do("PUT", "http://localhost/one?replication", "<WebsiteConfiguration/>", "unsupported")
	l.do("GET", "http://localhost/one?website", "", "NoSuchWebsiteConfiguration")
}

// With versioning, each write gets a new version, and a deletion leaves a marker.
// Setting tags changes nothing else.
func TestVersionsAndTags(t *testing.T) {
	l := newLab(t)
	const file = "http://localhost/one/file"
	l.do("PUT", "http://localhost/one", "", "OK")
	put := func(content string) string { return l.do("PUT", file, content, "OK").Header().Get("X-Amz-Version-Id") }
	if id := put("plain"); id != "" {
		t.Errorf("without versioning, there is the version %s", id)
	}
	l.do("PUT", "http://localhost/one?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>", "OK")
	old, newest := put("old"), put("new")
	marker := l.do("DELETE", file, "", "No Content").Header().Get("X-Amz-Version-Id")
	l.do("GET", file, "", "NoSuchKey")
	if got := l.do("GET", "http://localhost/one?versions", "", "OK").Body.String(); !strings.Contains(got,
		"<DeleteMarker><Key>file</Key><VersionId>"+marker) {
		t.Errorf("the versions are %s", got)
	}
	if got := l.do("GET", file+"?versionId="+old, "", "OK").Body.String(); got != "old" {
		t.Errorf("the old version is %s", got)
	}
	for _, id := range []string{marker, old, "null"} {
		l.do("DELETE", file+"?versionId="+id, "", "No Content")
		l.do("GET", file+"?versionId="+id, "", "NoSuchVersion")
	}
	const tags = "<Tagging><TagSet><Tag><Key>a b</Key><Value>c&amp;d</Value></Tag></TagSet></Tagging>"
	l.do("PUT", file+"?tagging", tags, "OK")
	for target, want := range map[string]string{file + "?tagging": tags, file + "?versionId=" + newest: "new", "http://localhost/one?versions": "<VersionId>" + newest} {
		if got := l.do("GET", target, "", "OK").Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s is %s, want %s", target, got, want)
		}
	}
	l.do("DELETE", file+"?versionId="+newest, "", "No Content")
	l.do("GET", file+"?tagging", "", "NoSuchKey")
}

// An upload that cannot be stored completely leaves nothing behind, and content that no record refers to is
// eventually deleted.
func TestNothingIsLeft(t *testing.T) {
	l := newLab(t)
	l.do("PUT", "http://localhost/one", "", "OK")
	l.full = errors.New("the disk is full")
	l.do("PUT", "http://localhost/one/k", "x", "unavailable")
	l.full = nil
	w, r := httptest.NewRecorder(), httptest.NewRequest("PUT", "http://localhost/one/k", io.MultiReader(strings.NewReader("half"), broken{}))
	if refused := l.Serve(w, r); refused == nil {
		t.Error("half a body was stored")
	}
	l.do("GET", "http://localhost/one/k", "", "NoSuchKey")
	if l.files() != 0 {
		t.Errorf("%d files are left", l.files())
	}
	l.do("PUT", "http://localhost/one/k", "kept", "OK")
	l.do("PUT", "http://localhost/one/gone", "deleted", "OK")
	l.do("DELETE", "http://localhost/one/gone", "", "No Content")
	if err := l.sweep(t.Context(), time.Now().Add(grace/2)); err != nil || l.files() != 2 {
		t.Errorf("at once: %v, %d files, want 2", err, l.files())
	}
	if err := l.sweep(t.Context(), time.Now().Add(2*grace)); err != nil || l.files() != 1 {
		t.Errorf("in the end: %v, %d files, want 1", err, l.files())
	}
	if got, err := l.Read(t.Context(), "one", "k", "", 4); err != nil || !bytes.Equal(got, []byte("kept")) {
		t.Errorf("Read = %q, %v; want \"kept\"", got, err)
	}
	if _, err := l.Read(t.Context(), "one", "k", "", 3); err == nil {
		t.Error("more was read than allowed")
	}
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }
