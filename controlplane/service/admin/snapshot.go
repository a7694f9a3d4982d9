package admin

import (
	"bufio"
	"context"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/clock"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// savePart is the size of the messages in which a backup is sent.
const savePart = 256 << 10

// SaveSnapshot sends a backup that has every write acknowledged before the call.
func (a *server) SaveSnapshot(_ *adminv1.SaveSnapshotRequest, stream grpc.ServerStreamingServer[adminv1.SaveSnapshotResponse]) error {
	v, err := service.ReadView(stream.Context(), a.cfg.Config)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(parts{stream}, savePart)
	if err := a.cfg.Save(stream.Context(), w, v, clock.Now()); err != nil {
		return err
	}
	return w.Flush()
}

// parts is an io.Writer that sends its input as messages on a stream.
type parts struct {
	to grpc.ServerStreamingServer[adminv1.SaveSnapshotResponse]
}

func (p parts) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		n := min(len(rest), savePart)
		// Send encodes the message before it returns, so the data does not need to be copied.
		if err := p.to.Send(&adminv1.SaveSnapshotResponse{Data: rest[:n]}); err != nil {
			return 0, err
		}
		rest = rest[n:]
	}
	return len(b), nil
}

// HashState hashes this node's own View, whether or not the node is the leader.
func (a *server) HashState(context.Context, *adminv1.HashStateRequest) (*adminv1.HashStateResponse, error) {
	v := a.cfg.Cluster.StaleView()
	sum := v.Hash()
	return &adminv1.HashStateResponse{Index: v.Index(), Hash: sum[:]}, nil
}
