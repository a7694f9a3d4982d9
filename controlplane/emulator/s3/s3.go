// Package s3 manages the records of Amazon S3: buckets with their settings, objects, and multipart uploads.
// The package objects stores the content of objects and serves AWS's protocol.
//
// Only identities of a bucket's own account can use the bucket. Its settings are stored and returned, but
// only its versioning and its policy have an effect (see package serviceaccess).
// The server is safe for concurrent use.
package s3

import (
	"context"
	"net/netip"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pattern"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type server struct {
	s3v1.UnimplementedS3Server
	cfg service.Config
}

// New returns the service.
func New(cfg service.Config) s3v1.S3Server { return &server{cfg: cfg.WithDefaults()} }

func notFound(code, format string, args ...any) error {
	return apierr.New(apierr.KindNotFound, code, format, args...)
}

func bucketKey(name string) state.Key { return state.Key{Type: statev1.Type_TYPE_BUCKET, ID: name} }

// find returns the record of the caller's bucket.
func find(v *state.View, c service.Caller, name string) (*statev1.Record, error) {
	r := v.Get(bucketKey(name))
	switch {
	case r == nil:
		return nil, notFound("NoSuchBucket", "The specified bucket does not exist")
	case r.GetBucket().GetAccount() != c.Account:
		return nil, apierr.New(apierr.KindAccessDenied, "", "Access Denied: the bucket %s belongs to another account", name)
	}
	return r, nil
}

// within returns a transaction for changing the contents of a bucket. It also writes the bucket's record,
// so that it conflicts with a concurrent deletion of the bucket.
func within(bucket *statev1.Record) *statev1.Txn {
	return &statev1.Txn{
		Guards: []*statev1.Guard{service.GuardUnchanged(bucket)},
		Puts:   []*statev1.Record{{Key: bucket.GetKey(), Value: bucket.GetValue()}},
	}
}

func (s *server) ListBuckets(ctx context.Context, _ *s3v1.ListBucketsRequest) (*s3v1.ListBucketsResponse, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	answer := &s3v1.ListBucketsResponse{}
	for r := range v.List(statev1.Type_TYPE_BUCKET, "", "", "") {
		if b := r.GetBucket(); b.GetAccount() == service.CallerOf(ctx).Account {
			answer.Buckets = append(answer.Buckets, b)
		}
	}
	return answer, nil
}

var bucketName = pattern.Lazy(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)

func (s *server) CreateBucket(ctx context.Context, req *s3v1.CreateBucketRequest) (*s3v1.CreateBucketResponse, error) {
	return service.Change(ctx, s.cfg, req, func(v *state.View, c service.Caller) (*service.Decision[*s3v1.CreateBucketResponse], error) {
		name, answer := req.GetBucket(), &s3v1.CreateBucketResponse{}
		if _, err := netip.ParseAddr(name); err == nil || !bucketName().MatchString(name) || strings.Contains(name, "..") {
			return nil, apierr.New(apierr.KindInvalid, "InvalidBucketName", "The specified bucket is not valid: a name must consist of 3 to 63 lower-case letters, digits, dots and hyphens")
		}
		if old := v.Get(bucketKey(name)).GetBucket(); old != nil {
			switch {
			case old.GetAccount() != c.Account:
				return nil, apierr.AlreadyExists(apierr.New(apierr.KindExists, "BucketAlreadyExists",
					"The requested bucket name is not available. "+
						"The bucket namespace is shared by all users of the system. Please select a different name and try again."))
			case c.Region == "us-east-1" && old.GetRegion() == c.Region:
				// In us-east-1, S3 keeps its legacy behavior: creating a bucket that the caller already
				// owns succeeds.
				return service.NewDecision(nil, answer), nil
			}
			return nil, apierr.AlreadyExists(apierr.New(apierr.KindExists, "BucketAlreadyOwnedByYou",
				"Your previous request to create the named bucket succeeded and you already own it."))
		}
		bucket := &s3v1.Bucket{Name: name, Account: c.Account, Region: c.Region, CreatedMs: s.cfg.Now().UnixMilli()}
		if err := setInitialSettings(bucket, req); err != nil {
			return nil, err
		}
		return service.NewDecision(service.CreateTxn(bucketKey(name), bucket), answer), nil
	})
}

func (s *server) HeadBucket(ctx context.Context, req *s3v1.HeadBucketRequest) (*s3v1.HeadBucketResponse, error) {
	_, _, r, err := service.ReadRecord(ctx, s.cfg, find, req.GetBucket())
	return &s3v1.HeadBucketResponse{Region: r.GetBucket().GetRegion()}, err
}

func (s *server) DeleteBucket(ctx context.Context, req *s3v1.DeleteBucketRequest) (*s3v1.DeleteBucketResponse, error) {
	return service.Change(ctx, s.cfg, req, service.WithRecord(find, req.GetBucket(), func(
		v *state.View, _ service.Caller, r *statev1.Record,
	) (*service.Decision[*s3v1.DeleteBucketResponse], error) {
		for range v.List(statev1.Type_TYPE_OBJECT, "", "", req.GetBucket()+"/") {
			return nil, apierr.FailedPrecondition(apierr.New(apierr.KindExists, "BucketNotEmpty",
				"The bucket you tried to delete is not empty"))
		}
		if v.HasAny(statev1.Type_TYPE_OBJECT, "", "", archivePrefix(req.GetBucket())) {
			return nil, apierr.FailedPrecondition(apierr.New(apierr.KindExists, "BucketNotEmpty",
				"The bucket you tried to delete is not empty. You must delete all versions in the bucket."))
		}
		txn := service.DeleteTxn(r)
		for upload := range v.List(statev1.Type_TYPE_UPLOAD, "", "", req.GetBucket()+"/") {
			txn.Deletes = append(txn.Deletes, upload.GetKey())
		}
		return service.NewDecision(txn, &s3v1.DeleteBucketResponse{}), nil
	}))
}
