// Package objects is the object store for the files that deployment tools upload. It serves Amazon S3's
// protocol and stores the content.
//
// The records of buckets and objects are part of the replicated state. They belong to the package s3, which
// also authorizes every call. Content, including the code of functions and layers, is stored in files on
// the nodes' disks, named by its SHA-256. Content reaches a majority of the voters before its record is
// written, every read verifies it, and each node fetches the content that it lacks. DESIGN.md explains why.
//
// Objects is safe for concurrent use.
package objects

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

// Config configures the object store.
type Config struct {
	// Conn is the connection to the node's services.
	Conn grpc.ClientConnInterface
	// Dir is the directory for this node's content.
	Dir string
	// Full returns an error if the disk must not take any more content.
	Full func() error
	// Faults holds the faults of the disk that contains Dir. It may be nil.
	Faults *fault.Set
	// Members returns the nodes of the cluster, those most likely to respond first.
	Members func(context.Context) []Member
	// Store is this node's own state.
	Store *state.Store
	// View returns a View that contains every write acknowledged before the call.
	View   func(context.Context) (*state.View, error)
	Logger *slog.Logger
	// Timing determines how long other nodes may take. It may be nil.
	Timing liveness.Source
}

// Member is a node of the cluster.
type Member struct {
	ID    string
	Voter bool
	// Conn reaches the node. It is nil for this node.
	Conn grpc.ClientConnInterface
	// BulkConn, if it is not nil, carries the content, so that no other call waits behind a transfer.
	BulkConn grpc.ClientConnInterface
}

// ContentConn returns the connection for large transfers.
func (m Member) ContentConn() grpc.ClientConnInterface {
	if m.BulkConn != nil {
		return m.BulkConn
	}
	return m.Conn
}

// Objects is the object store of one node.
type Objects struct {
	cfg     Config
	s3      s3v1.S3Client
	folder  folder
	uploads uploads
	// fetching contains a channel for each digest that is being fetched. It is closed afterwards.
	fetching sync.Map
	// missing holds the digests of the content files that records refer to but that this node lacks or has
	// damaged. The value is true once the missing file has been logged.
	missing sync.Map
	// audits carries requests to check all content files now (see audit). Each request is a channel, which
	// is closed when the check is done.
	audits chan chan struct{}
	// swept is the set of content files that were still referenced at the previous garbage collection (see
	// sweep).
	swept digests
	// backups is the number of backups that this node is writing.
	backups atomic.Int32
	hint    controlHint
}

// New returns the object store. The directory is created when the first object is stored.
func New(cfg Config) *Objects {
	return &Objects{
		cfg:    cfg,
		s3:     s3v1.NewS3Client(cfg.Conn),
		folder: folder{dir: cfg.Dir, full: cfg.Full, faults: cfg.Faults, recorded: map[digest]time.Time{}},
		audits: make(chan chan struct{}),
	}
}

const sweepEvery = 10 * time.Minute

// Run repairs missing and damaged content, and deletes content that no record names, until ctx ends.
func (o *Objects) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	defer loops.Wait()
	loops.Go(func() { o.repair(ctx) })
	loops.Go(func() { o.reclaimWhileShort(ctx) })
	for sched.Sleep(ctx, sweepEvery) {
		if err := o.sweep(ctx, time.Now()); err != nil && ctx.Err() == nil {
			o.cfg.Logger.Info("the content of deleted objects can't be removed; retrying", "error", err)
		}
	}
	return nil
}

// sweep garbage-collects content files. It deletes a file only if no record referred to it at both this
// sweep and the previous sweep. That delay protects a backup or a copy that began just before the file's
// last record was deleted.
func (o *Objects) sweep(ctx context.Context, now time.Time) error {
	v, err := o.cfg.View(ctx)
	if err != nil {
		return err
	}
	previous := o.swept
	o.swept = referenced(v)
	return o.folder.sweep(now, func(d digest) bool { return o.swept[d] || previous[d] })
}

// Read returns the content of an S3 object of up to limit bytes, for another service such as CloudFormation
// or Lambda. ctx is the context of that service's incoming request, whose caller needs permission to read
// the object.
func (o *Objects) Read(ctx context.Context, bucket, key, version string, limit int64) ([]byte, error) {
	ctx = envelope.ForCaller(ctx)
	answer, err := o.s3.GetObject(ctx, &s3v1.GetObjectRequest{Bucket: bucket, Key: key, VersionId: version})
	if err != nil {
		return nil, err
	}
	if size := answer.GetObject().GetSize(); size > limit {
		return nil, apierr.New(apierr.KindTooLarge, "", "s3://%s/%s has %d bytes, %d are allowed", bucket, key, size, limit)
	}
	content, err := o.open(ctx, answer.GetObject(), 0, answer.GetObject().GetSize())
	if err != nil {
		return nil, lost(err)
	}
	defer content.Close()
	return readAll(content, answer.GetObject().GetSize())
}

// Keep stores content that is not an S3 object, such as the code of a function, and returns its SHA-256.
func (o *Objects) Keep(ctx context.Context, content []byte) ([]byte, error) {
	object, err := o.store(ctx, bytes.NewReader(content), nil)
	if err != nil {
		return nil, err
	}
	return object.GetContents()[0].GetSha256(), nil
}

// Kept returns the content that an earlier call of Keep stored, given its SHA-256.
func (o *Objects) Kept(ctx context.Context, sum []byte) ([]byte, error) {
	if len(sum) != len(digest{}) {
		return nil, lost(fmt.Errorf("%x is not a SHA-256", sum))
	}
	file, err := o.openContent(ctx, digest(sum))
	if err != nil {
		return nil, lost(err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, lost(err)
	}
	return readAll(file, info.Size())
}

// readAll is like io.ReadAll for content of a known size. It allocates the buffer once instead of growing
// it.
func readAll(from io.ReaderAt, size int64) ([]byte, error) {
	content := make([]byte, size)
	if _, err := io.ReadFull(io.NewSectionReader(from, 0, size), content); err != nil {
		return nil, lost(err)
	}
	return content, nil
}

// store stores content on a majority of the voters, and returns an object with that content.
func (o *Objects) store(ctx context.Context, from io.Reader, headers map[string]string) (*s3v1.Object, error) {
	s, err := o.folder.save(from, nil)
	if err != nil {
		if e := apierr.FromGRPC(err); e.Kind != apierr.KindInternal {
			return nil, e
		}
		return nil, apierr.New(apierr.KindUnavailable, "", "the content of the object can't be stored: %v", err)
	}
	if err := o.replicate(ctx, digest(s.GetSha256())); err != nil {
		return nil, apierr.New(apierr.KindUnavailable, "", "the content can't be stored on a majority of the nodes: %v", err)
	}
	return &s3v1.Object{Contents: []*s3v1.Content{s.Content}, Size: s.GetSize(), Etag: fmt.Sprintf("%x", s.md5), Headers: headers}, nil
}

func lost(err error) error {
	e := apierr.New(apierr.KindUnavailable, "", "the content of the object can't be read: %v", err)
	if errors.Is(err, errContentLost) {
		e.Cause = apierr.CauseContentLost
	}
	return e
}
