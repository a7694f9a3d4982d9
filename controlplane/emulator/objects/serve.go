package objects

import (
	"context"
	"encoding/xml"
	"net/http"
	"net/url"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/internal/aws/awsmodel"
	"github.com/posternhq/postern/internal/aws/servicehost"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

// call holds the state of one HTTP request from an S3 client.
type call struct {
	*Objects
	s3          s3v1.S3Client
	ctx         context.Context
	w           http.ResponseWriter
	r           *http.Request
	query       url.Values
	bucket, key string
}

// operations contains the handlers of S3 operations, by AWS's names. Bucket settings share the handlers in
// setting.go instead.
var operations = map[string]func(*call) error{
	"ListBuckets":             (*call).listBuckets,
	"CreateBucket":            (*call).createBucket,
	"HeadBucket":              (*call).headBucket,
	"DeleteBucket":            (*call).deleteBucket,
	"GetBucketLocation":       (*call).getLocation,
	"ListObjects":             (*call).listObjects,
	"ListObjectsV2":           (*call).listObjects,
	"ListObjectVersions":      (*call).listObjects,
	"PutObject":               (*call).putObject,
	"CopyObject":              (*call).copyObject,
	"GetObject":               (*call).getObject,
	"HeadObject":              (*call).getObject,
	"GetObjectTagging":        (*call).getTags,
	"PutObjectTagging":        (*call).putTags,
	"DeleteObjectTagging":     (*call).putTags,
	"DeleteObject":            (*call).deleteObject,
	"DeleteObjects":           (*call).deleteObjects,
	"CreateMultipartUpload":   (*call).createUpload,
	"UploadPart":              (*call).uploadPart,
	"ListParts":               (*call).listParts,
	"CompleteMultipartUpload": (*call).completeUpload,
	"AbortMultipartUpload":    (*call).abortUpload,
}

// Serve handles a request of an S3 client. The request's context must carry the metadata for calling the
// node's services as that client. If Serve returns an error, it has not written a response.
func (o *Objects) Serve(w http.ResponseWriter, r *http.Request) *apierr.Error {
	if bucket := servicehost.Bucket(r.Host); bucket != "" {
		// Convert a virtual-hosted request to path style, so that the rest of the code finds the bucket in
		// the path.
		r = r.Clone(r.Context())
		r.URL.Path, r.URL.RawPath = "/"+bucket+r.URL.Path, "/"+bucket+r.URL.EscapedPath()
	}
	r = r.WithContext(envelope.WithConditions(r.Context(), serviceaccess.S3Conditions(r)))
	operation := awsmodel.ByID("s3").Match(r)
	c := &call{Objects: o, s3: s3v1.NewS3Client(conn{o.cfg.Conn, w.Header()}), ctx: r.Context(), w: w, r: r, query: r.URL.Query()}
	c.bucket, c.key, _ = strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if c.key != "" && operation == "" && r.URL.RawQuery == "" {
		// The S3 route patterns do not match an object key that begins with a slash, such as /a. Choose the
		// operation by the HTTP method instead.
		operation = map[string]string{http.MethodGet: "GetObject", http.MethodPut: "PutObject"}[r.Method]
	}
	if owner := r.Header.Get("X-Amz-Expected-Bucket-Owner"); owner != "" && owner != account(c.ctx) {
		return apierr.New(apierr.KindAccessDenied, "", "Access Denied: the bucket does not belong to the account %s", owner)
	}
	if serve := operations[operation]; serve != nil {
		return apierr.FromGRPC(serve(c))
	}
	if verb, s, found := settingOf(operation); found {
		return apierr.FromGRPC(c.setting(verb, s))
	}
	if operation == "" {
		return apierr.New(apierr.KindInvalid, "MethodNotAllowed", "The specified method is not allowed against this resource.")
	}
	return apierr.Unsupported("Postern does not implement %s: it has of S3 what tools need to deploy APIs", operation)
}

func account(ctx context.Context) string {
	md, _ := metadata.FromOutgoingContext(ctx)
	if all := md.Get(envelope.Account); len(all) > 0 {
		return all[0]
	}
	return ""
}

func (c *call) write(status int, body []byte) {
	if len(body) > 0 {
		c.w.Header().Set("Content-Type", "application/xml")
	}
	c.w.WriteHeader(status)
	// Ignore the error, which only means that the client has disconnected.
	_, _ = c.w.Write(body)
}

// answer writes an XML document.
func (c *call) answer(content any) error {
	body, err := xml.Marshal(content)
	if err != nil {
		return err
	}
	c.write(http.StatusOK, append([]byte(xml.Header), body...))
	return nil
}

// conn wraps the gRPC connection to this node's services. It copies the state version from each gRPC
// response into the headers of the HTTP response to the S3 client.
type conn struct {
	grpc.ClientConnInterface
	header http.Header
}

func (c conn) Invoke(ctx context.Context, method string, in, out any, opts ...grpc.CallOption) error {
	var md metadata.MD
	err := c.ClientConnInterface.Invoke(ctx, method, in, out, append(opts, grpc.Header(&md))...)
	if version := md.Get(envelope.Version); len(version) > 0 {
		c.header.Set(envelope.Version, version[0])
	}
	return err
}
