package objects

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/netx"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

const (
	// chunk is the size of each message in a content transfer.
	chunk = 256 << 10
)

var errSilent = errors.New("the node stopped responding")

// SaveContent receives a content file that another node sends, and stores it. It implements
// clusterv1.PeerServer.
func (o *Objects) SaveContent(stream grpc.ClientStreamingServer[clusterv1.SaveContentRequest, clusterv1.SaveContentResponse]) error {
	s, err := o.folder.save(&received{next: func() ([]byte, error) {
		m, err := stream.Recv()
		return m.GetData(), err
	}}, nil)
	if err != nil {
		return status.Errorf(codes.Unavailable, "store content: %v", err)
	}
	o.uploads.add(digest(s.GetSha256()))
	return stream.SendAndClose(&clusterv1.SaveContentResponse{Sha256: s.GetSha256()})
}

// ReadContent streams a content file to another node. It implements clusterv1.PeerServer.
func (o *Objects) ReadContent(req *clusterv1.ReadContentRequest, stream grpc.ServerStreamingServer[clusterv1.ReadContentResponse]) error {
	if len(req.GetSha256()) != len(digest{}) {
		return status.Error(codes.NotFound, "the request has no SHA-256")
	}
	// Send the file without verifying it, because the receiver does that. Hashing a large file first could
	// take so long that the receiver times out waiting for data.
	file, err := os.Open(o.folder.path(digest(req.GetSha256())))
	if errors.Is(err, fs.ErrNotExist) {
		return status.Error(codes.NotFound, "this node lacks the content")
	}
	if err != nil {
		return err
	}
	defer file.Close()
	return send(file, func(data []byte) error { return stream.Send(&clusterv1.ReadContentResponse{Data: data}) })
}

// received is an io.Reader over the data in a stream of messages.
type received struct {
	next func() ([]byte, error)
	rest []byte
}

func (r *received) Read(b []byte) (int, error) {
	for len(r.rest) == 0 {
		var err error
		if r.rest, err = r.next(); err != nil {
			return 0, err
		}
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func send(from io.Reader, message func([]byte) error) error {
	for {
		// Use a new buffer for each message, because gRPC may retain it.
		data := make([]byte, chunk)
		n, err := io.ReadFull(from, data)
		if n > 0 {
			if err := message(data[:n]); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// copyTo sends this node's copy of content to another node, and returns when it is on that node's disk.
func (o *Objects) copyTo(ctx context.Context, to Member, d digest) error {
	file, err := os.Open(o.folder.path(d))
	if err != nil {
		return err
	}
	defer file.Close()
	ctx, cancel := netx.WhileHeard(ctx, o.cfg.Timing.Duration(liveness.PatientRead), netx.HeardOf(to.ContentConn()), errSilent)
	defer cancel()
	stream, err := clusterv1.NewPeerClient(to.ContentConn()).SaveContent(ctx)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	err = send(file, func(data []byte) error { return stream.Send(&clusterv1.SaveContentRequest{Data: data}) })
	// io.EOF only means that the receiver closed the stream. In that case, continue and read the actual
	// error from its response.
	if err != nil && !errors.Is(err, io.EOF) {
		return cmp.Or(context.Cause(ctx), err)
	}
	response, err := stream.CloseAndRecv()
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	if !bytes.Equal(response.GetSha256(), d[:]) {
		return errDamaged
	}
	return nil
}

// copyFrom downloads the content file with the digest d from another node. If the download is intact, it
// replaces this node's copy.
func (o *Objects) copyFrom(ctx context.Context, from Member, d digest) error {
	ctx, cancel := netx.WhileHeard(ctx, o.cfg.Timing.Duration(liveness.PatientRead), netx.HeardOf(from.ContentConn()), errSilent)
	defer cancel()
	stream, err := clusterv1.NewPeerClient(from.ContentConn()).ReadContent(ctx, &clusterv1.ReadContentRequest{Sha256: d[:]})
	if err == nil {
		_, err = o.folder.save(&received{next: func() ([]byte, error) {
			m, err := stream.Recv()
			return m.GetData(), err
		}}, &d)
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// fetch gets content from another node. Concurrent calls for the same content share one transfer.
func (o *Objects) fetch(ctx context.Context, d digest) error {
	done := make(chan struct{})
	for {
		other, busy := o.fetching.LoadOrStore(d, done)
		if !busy {
			break
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	defer close(done)
	defer o.fetching.Delete(d)
	err := o.folder.check(d)
	if err == nil {
		return nil
	}
	reasons := []string{"this node: " + withoutPath(err).Error()}
	for _, m := range o.cfg.Members(ctx) {
		if m.Conn == nil {
			continue
		}
		failure := o.copyFrom(ctx, m, d)
		if failure == nil {
			if errors.Is(err, errDamaged) {
				o.cfg.Logger.Warn("a damaged content file was replaced; check this node's disk", "file", o.folder.path(d), "peer", m.ID)
			}
			return nil
		}
		reasons = append(reasons, fmt.Sprintf("node %s: %s", m.ID, status.Convert(failure).Message()))
	}
	return fmt.Errorf("%w of content %s (%s)", errContentLost, d, strings.Join(reasons, "; "))
}

// errContentLost is wrapped by the error for content that exists in a record, but cannot be read from any node.
var errContentLost = errors.New("no reachable node has an intact copy")

// withoutPath removes the name of a file from an error that a client may see.
func withoutPath(err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err
	}
	return err
}

// openContent opens a verified copy of content. It first repairs a file that is missing or damaged.
func (o *Objects) openContent(ctx context.Context, d digest) (*os.File, error) {
	if file, err := o.folder.open(d); err == nil {
		return file, nil
	}
	if err := o.fetch(ctx, d); err != nil {
		return nil, err
	}
	return o.folder.open(d)
}

// open opens the content files that hold an object's bytes from start up to end. Bytes outside that range
// are not verified, and must not be read from the result.
func (o *Objects) open(ctx context.Context, object *s3v1.Object, start, end int64) (pieces, error) {
	var all pieces
	next := int64(0)
	for _, c := range object.GetContents() {
		at := next
		next += c.GetSize()
		if next <= start || at >= end {
			continue
		}
		if len(c.GetSha256()) != len(digest{}) {
			return nil, errors.Join(fmt.Errorf("%x is not a SHA-256", c.GetSha256()), all.Close())
		}
		file, err := o.folder.openRange(digest(c.GetSha256()), max(start, at)-at, min(end, next)-at)
		if err != nil {
			file, err = o.openContent(ctx, digest(c.GetSha256()))
		}
		if err != nil {
			return nil, errors.Join(err, all.Close())
		}
		all = append(all, piece{file, at, next})
	}
	return all, nil
}
