package publish

import (
	"context"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/sched"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// report tells the current leader which versions this node's edges and DNS servers have acknowledged, until
// ctx ends. Updates are batched. The first report to a new leader covers all clients.
func (p *Publisher) report(ctx context.Context) {
	var to leader
	defer func() { to.close() }()
	on := p.cfg.Sched
	for {
		if on.Wait(ctx, reportEvery, p.connected.wake) == sched.Ended {
			return
		}
		began := on.Now()
		if err := p.reportOnce(ctx, &to); err != nil {
			to.close()
			if ctx.Err() == nil {
				p.cfg.Logger.Debug("can't report to the leader", "error", err)
			}
		}
		sched.Pause(ctx, on, reportGap-on.Now().Sub(began))
	}
}

// leader is the recipient of the last report.
type leader struct {
	// conn is nil if the leader is this node or is unknown.
	conn grpc.ClientConnInterface
	// election identifies this node's period as leader if the report went to this node itself. Otherwise it
	// is 0.
	election uint64
	stream   clusterv1.Peer_ReportPlacesClient
	cancel   context.CancelFunc
}

func (l *leader) close() {
	if l.cancel != nil {
		l.cancel()
	}
	*l = leader{}
}

func (p *Publisher) reportOnce(ctx context.Context, to *leader) error {
	conn, self := p.cfg.Leader()
	if self {
		return p.reportSelf(ctx, to)
	}
	if conn == nil {
		to.close()
		return nil
	}
	all := to.stream == nil || to.conn != conn
	if all {
		to.close()
		streaming, cancel := context.WithCancel(ctx)
		stream, err := clusterv1.NewPeerClient(conn).ReportPlaces(streaming)
		if err != nil {
			cancel()
			return err
		}
		*to = leader{conn: conn, stream: stream, cancel: cancel}
	}
	reports, marks := p.connected.collect(all)
	if len(marks) == 0 && !all {
		return nil
	}
	// Cancel the report if the leader stays silent for reportTimeout. Measure silence rather than total
	// time, because the first report to a leader lists all clients and may take a while.
	silence := netx.NewSilenceOn(p.cfg.Sched, reportTimeout, netx.HeardOf(conn), to.cancel)
	defer silence.Pause()
	if err := to.stream.Send(&clusterv1.ReportPlacesRequest{Node: p.cfg.Node, Reports: reports}); err != nil {
		return err
	}
	resp, err := to.stream.Recv()
	if err != nil {
		return err
	}
	p.edges.Store(resp.GetEdges())
	p.connected.prove(marks, resp.GetIndex())
	return nil
}

func (p *Publisher) reportSelf(ctx context.Context, to *leader) error {
	election := p.cfg.Barrier.leadership()
	if election == 0 {
		to.close()
		// This node was elected, but SetLeading has not been called yet.
		return nil
	}
	all := to.election != election
	if all {
		to.close()
	}
	reports, marks := p.connected.collect(all)
	if len(marks) == 0 {
		to.election = election
		return nil
	}
	ctx, cancel := sched.WithTimeout(ctx, p.cfg.Sched, reportTimeout, nil)
	defer cancel()
	index, err := p.cfg.Barrier.take(ctx, election, p.cfg.Node, reports)
	if err != nil {
		return err
	}
	to.election = election
	p.edges.Store(p.cfg.Barrier.edges())
	p.connected.prove(marks, index)
	return nil
}
