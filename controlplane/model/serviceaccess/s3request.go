package serviceaccess

import (
	"context"
	"encoding/xml"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/internal/aws/awsmodel"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/pattern"
)

// S3Control begins the names of S3 Control's operations in an S3Request, because some of them equal names of S3's.
const S3Control = "s3control:"

const tagsHeader = "X-Amz-Tagging"

// S3Object names a bucket, an object or a version of an object.
type S3Object struct{ Bucket, Key, VersionID string }

// S3Request is the S3 operation that a client called. Postern's own S3 serves the request as it is parsed here, so the
// operation that is authorized is the operation that runs.
type S3Request struct {
	// Operation is AWS's name of the operation, or "" if the request matches none.
	Operation string
	S3Object
	// Header also contains the headers that a presigned URL carries in its query.
	Header http.Header
	// Deletions lists the keys of DeleteObjects.
	Deletions []S3Deletion
	// SourceHasTags is true if the source of a copy has tags on another server.
	SourceHasTags bool

	query        url.Values
	documentTags url.Values
}

// S3Deletion is one key in the document of DeleteObjects.
type S3Deletion struct {
	Key              string
	VersionID        string `xml:"VersionId,omitempty"`
	ETag             string `xml:",omitempty"`
	Size             string `xml:",omitempty"`
	LastModifiedTime string `xml:",omitempty"`
}

// S3DeleteResult is the response of DeleteObjects, which reports a denial for each key instead of failing.
type S3DeleteResult struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ DeleteResult"`
	Deleted []S3DeletedKey
	Error   []S3DeletedKey
}

// S3DeletedKey is one key in an S3DeleteResult. Code and Message are set if the key was not deleted.
type S3DeletedKey struct {
	Key       string
	VersionID string `xml:"VersionId,omitempty"`
	Code      string `xml:",omitempty"`
	Message   string `xml:",omitempty"`

	DeleteMarker          bool   `xml:",omitempty"`
	DeleteMarkerVersionID string `xml:"DeleteMarkerVersionId,omitempty"`
}

// Deny reports that the caller may not delete a key.
func (r *S3DeleteResult) Deny(deletion S3Deletion, message string) {
	r.Error = append(r.Error, S3DeletedKey{Key: deletion.Key, VersionID: deletion.VersionID, Code: "AccessDenied", Message: message})
}

// ParseS3 identifies the operation of a request to S3 or S3 Control. It does not read the body (see NeedsDocument).
func ParseS3(in *http.Request) *S3Request {
	r := &S3Request{Header: in.Header.Clone(), query: in.URL.Query()}
	if r.Header == nil {
		r.Header = http.Header{}
	}
	if r.parseControl(in) {
		return r
	}
	path := strings.TrimPrefix(in.URL.Path, "/")
	if bucket := servicehost.Bucket(in.Host); bucket != "" {
		path = bucket + "/" + path
	}
	r.Bucket, r.Key, _ = strings.Cut(path, "/")
	r.VersionID = r.query.Get("versionId")
	for name, values := range r.query {
		r.AddField(name, values[0])
	}
	r.Operation = r.match(in)
	return r
}

// parseControl reports whether a request belongs to S3 Control, and sets its operation and bucket if so.
func (r *S3Request) parseControl(in *http.Request) bool {
	if !strings.HasPrefix(in.URL.Path, "/v20180820/") || in.Header.Get("X-Amz-Account-Id") == "" {
		return false
	}
	if operation := awsmodel.ByID("s3control").Match(in); operation != "" {
		r.Operation = S3Control + operation
	}
	if arn, tagged := strings.CutPrefix(in.URL.Path, "/v20180820/tags/"); tagged {
		_, r.Bucket, _ = strings.Cut(arn, ":s3:::")
	}
	return true
}

// headerFields lists the prefixes of the headers that S3 also accepts as parameters of the query or of a form.
var headerFields = strings.Fields(`
	x-amz-acl x-amz-bucket-object-lock- x-amz-bypass-governance- x-amz-copy-source x-amz-expected-bucket-owner x-amz-grant-
	x-amz-meta x-amz-object- x-amz-server-side-encryption x-amz-source-expected-bucket-owner x-amz-storage-class
	x-amz-tagging x-amz-website-redirect-location`)

// AddField adds a parameter of the query or of a form to Header, if it stands for a header that the request lacks.
func (r *S3Request) AddField(name, value string) {
	name = strings.ToLower(name)
	isHeader := slices.ContainsFunc(headerFields, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	if isHeader && r.Header.Get(name) == "" {
		r.Header.Set(name, value)
	}
}

// subresources contains the query parameters that select an operation.
var subresources = sync.OnceValue(func() map[string]bool {
	model := awsmodel.ByID("s3")
	all := map[string]bool{}
	for _, operation := range model.Operations() {
		for _, name := range model.QueryOf(operation) {
			all[name] = true
		}
	}
	// These parameters also occur in requests for other operations.
	for _, name := range []string{"id", "partNumber", "x-id"} {
		delete(all, name)
	}
	return all
})

// match returns the operation of a request. It returns "" if a sub-resource does not belong to that operation: DELETE
// /BUCKET?acl is not DeleteBucket, and another server could read GET /BUCKET?acl&policy in either way.
func (r *S3Request) match(in *http.Request) string {
	// Match a placeholder, because the model's patterns do not cover keys such as "/a".
	path := "/bucket/key"
	switch {
	case r.Bucket == "" && r.Key != "":
		return ""
	case r.Bucket == "":
		path = "/"
	case r.Key == "":
		path = "/bucket"
	}
	model := awsmodel.ByID("s3")
	operation := model.Match(&http.Request{Method: in.Method, URL: &url.URL{Path: path, RawQuery: in.URL.RawQuery}, Header: r.Header})
	isForm := strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), "multipart/form-data")
	if operation == "" && in.Method == http.MethodPost && path == "/bucket" && isForm {
		operation = "PostObject"
	}
	own := model.QueryOf(operation)
	for name := range r.query {
		if subresources()[name] && !slices.Contains(own, name) {
			return ""
		}
	}
	isRead := in.Method == http.MethodGet || in.Method == http.MethodHead
	if !isRead && r.HasUnknownSubresource() {
		return ""
	}
	return operation
}

var (
	subresourceName = pattern.Lazy(`^[a-z][A-Za-z-]+$`)
	// plainParameter matches the parameters of S3 that are not sub-resources, and that clients may send without a value.
	plainParameter = pattern.Lazy(`^(x-.*|response-.*|max-.*|.*marker|.*-(type|token|after|owner|region)|prefix|delimiter)$`)
)

// HasUnknownSubresource reports whether the query has a parameter that looks like a sub-resource which is newer than
// Postern's model of S3.
func (r *S3Request) HasUnknownSubresource() bool {
	for name, values := range r.query {
		if values[0] == "" && !subresources()[name] && subresourceName().MatchString(name) && !isPlainParameter(name) {
			return true
		}
	}
	return false
}

func isPlainParameter(name string) bool {
	return plainParameter().MatchString(name) || name == "id" || name == "partNumber" || name == "versionId"
}

// NeedsDocument reports whether the permissions depend on the request's body. The caller must then call SetDocument.
func (r *S3Request) NeedsDocument() bool {
	return r.Operation == "DeleteObjects" || r.Operation == "CreateBucket" || r.Operation == "PutObjectTagging"
}

// SetDocument reads the keys or the tags from an XML document of the request.
func (r *S3Request) SetDocument(document []byte) {
	if r.Operation != "DeleteObjects" {
		r.documentTags = parseTags(document)
		return
	}
	var parsed struct{ Object []S3Deletion }
	if xml.Unmarshal(document, &parsed) == nil {
		r.Deletions = parsed.Object
	}
}

// Only returns the request that deletes one key of DeleteObjects. S3 authorizes each key separately.
func (r *S3Request) Only(deletion S3Deletion) *S3Request {
	one := &S3Request{
		Operation: "DeleteObject",
		S3Object:  S3Object{Bucket: r.Bucket, Key: deletion.Key, VersionID: deletion.VersionID},
		Header:    r.Header.Clone(),
		query:     r.query,
	}
	if one.Header == nil {
		one.Header = http.Header{}
	}
	one.Header.Set("If-Match", deletion.ETag)
	return one
}

// CopySource returns the object that a copy reads. valid is false if the request does not name one.
func (r *S3Request) CopySource() (source S3Object, valid bool) {
	path, err := url.PathUnescape(r.Header.Get("X-Amz-Copy-Source"))
	path, source.VersionID, _ = strings.Cut(strings.TrimPrefix(path, "/"), "?versionId=")
	source.Bucket, source.Key, valid = strings.Cut(path, "/")
	return source, valid && err == nil
}

// ReplacesTags reports whether a copy gets the tags of the request instead of the tags of its source.
func (r *S3Request) ReplacesTags() bool { return r.Header.Get("X-Amz-Tagging-Directive") == "REPLACE" }

type s3RequestKey struct{}

// WithS3Request marks the calls that serve an S3 client's request. Each of them is authorized as that request, and not
// as the operation that it happens to use. The mark is a context value, so clients cannot set it.
func WithS3Request(ctx context.Context, r *S3Request) context.Context {
	return context.WithValue(ctx, s3RequestKey{}, r)
}

// S3RequestOf returns the request that WithS3Request has attached, or nil.
func S3RequestOf(ctx context.Context) *S3Request {
	r, _ := ctx.Value(s3RequestKey{}).(*S3Request)
	return r
}
