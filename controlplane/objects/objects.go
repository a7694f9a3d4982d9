// Package objects is the object store for what tools upload to deploy APIs: it speaks Amazon S3's
// protocol, and stores content.
//
// Which buckets and objects there are is part of the replicated state, and the business of
// service/s3, which also authorizes every call. Content isn't: it lies on the nodes' disks, under its
// SHA-256. The node that receives it copies it to the others, a node that lacks it asks them, and
// each deletes what no record names any more.
//
// Objects is safe for concurrent use.
package objects

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/sched"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Config of Objects.
type Config struct {
	// Conn reaches the services.
	Conn grpc.ClientConnInterface
	// Dir is the folder of this node's content.
	Dir string
	// Full returns why the disk takes no more, nil if it does.
	Full func() error
	// Peers returns the other nodes that may be reached, by their ids.
	Peers func(context.Context) map[string]clusterv1.PeerClient
	// View returns a View that holds every write acknowledged before.
	View   func(context.Context) (*state.View, error)
	Logger *slog.Logger
}

// Objects is the object store of one node.
type Objects struct {
	cfg    Config
	s3     s3v1.S3Client
	folder folder
}

// New returns the object store. It makes its folder with the first object.
func New(cfg Config) *Objects {
	return &Objects{cfg: cfg, s3: s3v1.NewS3Client(cfg.Conn), folder: folder{dir: cfg.Dir, full: cfg.Full}}
}

const sweepEvery = 10 * time.Minute

// Run deletes content that no object has, until ctx ends.
func (o *Objects) Run(ctx context.Context) error {
	for {
		if !sched.Sleep(ctx, sweepEvery) {
			return nil
		}
		if err := o.sweep(ctx, time.Now()); err != nil && ctx.Err() == nil {
			o.cfg.Logger.Info("the content of deleted objects can't be removed; retrying", "error", err)
		}
	}
}

func (o *Objects) sweep(ctx context.Context, now time.Time) error {
	v, err := o.cfg.View(ctx)
	if err != nil {
		return err
	}
	needed := map[string]bool{}
	need := func(object *s3v1.Object) {
		for _, c := range object.GetContents() {
			needed[hex.EncodeToString(c.GetSha256())] = true
		}
	}
	for r := range v.All(statev1.Type_TYPE_OBJECT) {
		need(r.GetObject())
	}
	for r := range v.All(statev1.Type_TYPE_UPLOAD) {
		for _, part := range r.GetUpload().GetParts() {
			need(part.GetObject())
		}
	}
	for _, kind := range []statev1.Type{statev1.Type_TYPE_FUNCTION, statev1.Type_TYPE_FUNCTION_VERSION} {
		for r := range v.All(kind) {
			needed[hex.EncodeToString(r.GetFunction().GetCode())] = true
		}
	}
	for r := range v.All(statev1.Type_TYPE_LAYER_VERSION) {
		sum, _ := base64.StdEncoding.DecodeString(r.GetLayerVersion().GetContent().GetCodeSha256())
		needed[hex.EncodeToString(sum)] = true
	}
	return o.folder.sweep(now, needed)
}

// Read returns the content of an object of up to limit bytes, for the caller of a service: the
// context is that of the incoming call, and the guard decides whether its caller may.
func (o *Objects) Read(ctx context.Context, bucket, key, version string, limit int64) ([]byte, error) {
	ctx = envelope.ForCaller(ctx)
	answer, err := o.s3.GetObject(ctx, &s3v1.GetObjectRequest{Bucket: bucket, Key: key, VersionId: version})
	if err != nil {
		return nil, err
	}
	if size := answer.GetObject().GetSize(); size > limit {
		return nil, apierr.New(apierr.KindTooLarge, "", "s3://%s/%s has %d bytes, %d are allowed", bucket, key, size, limit)
	}
	content, err := o.open(ctx, answer.GetObject())
	if err != nil {
		return nil, lost(err)
	}
	defer content.Close()
	return io.ReadAll(io.NewSectionReader(content, 0, answer.GetObject().GetSize()))
}

// Keep stores content that is no object, but the code of a function, and returns its SHA-256.
func (o *Objects) Keep(ctx context.Context, content []byte) ([]byte, error) {
	object, err := o.store(ctx, bytes.NewReader(content), nil)
	if err != nil {
		return nil, err
	}
	return object.GetContents()[0].GetSha256(), nil
}

// Kept returns what Keep has stored.
func (o *Objects) Kept(ctx context.Context, sum []byte) ([]byte, error) {
	content, err := o.open(ctx, &s3v1.Object{Contents: []*s3v1.Content{{Sha256: sum}}})
	if err != nil {
		return nil, lost(err)
	}
	defer content.Close()
	return io.ReadAll(content[0].File)
}

// store stores content on all nodes that can be reached, and returns the object that has it.
func (o *Objects) store(ctx context.Context, from io.Reader, headers map[string]string) (*s3v1.Object, error) {
	s, err := o.folder.save(from)
	if err != nil {
		if e := apierr.FromGRPC(err); e.Kind != apierr.KindInternal {
			return nil, e
		}
		return nil, apierr.New(apierr.KindUnavailable, "", "the content of the object can't be stored: %v", err)
	}
	o.spread(ctx, s.Content)
	return &s3v1.Object{Contents: []*s3v1.Content{s.Content}, Size: s.GetSize(), Etag: fmt.Sprintf("%x", s.md5), Headers: headers}, nil
}

func lost(err error) error {
	return apierr.New(apierr.KindUnavailable, "", "the content of the object can't be read: %v", err)
}
