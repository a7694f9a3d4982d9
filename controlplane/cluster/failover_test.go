package cluster_test

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/cluster"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	"github.com/posternhq/postern/test/poll"
)

// elections records the elections that nodes start before a timeout.
type elections struct {
	slog.Handler
	// before receives what the nodes' log lines say about the leaders that are being replaced.
	before chan string
}

func (e *elections) WithAttrs([]slog.Attr) slog.Handler { return e }

func (e *elections) Handle(_ context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "there is no leader; starting an election") {
		said := ""
		r.Attrs(func(a slog.Attr) bool {
			said += a.String()
			return true
		})
		e.before <- said
	}
	return nil
}

// patientLab returns a lab whose timeouts are long enough for an election to finish before any of them
// expires.
func patientLab(t *testing.T) (*lab, *elections) {
	e := &elections{slog.NewTextHandler(io.Discard, nil), make(chan string, 100)}
	l := newLab(t, func(cfg *cluster.Config) {
		cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaseTimeout = 4*time.Second, 4*time.Second, 4*time.Second
		cfg.KeepLeadership = true // a stopped leader hands nothing over, like a killed one
		cfg.Logger = slog.New(e)
	})
	l.start("n1", "n2", "n3")
	l.ready()
	return l, e
}

func TestLeaderEnds(t *testing.T) {
	l, e := patientLab(t)
	first := l.leader()
	if before := <-e.before; before != "" {
		t.Errorf("the first election replaces nobody, and its log line says %q", before)
	}
	l.write("a", "before")
	l.stop(first)
	l.write("a", "after")
	if second := l.leader(); second == first {
		t.Errorf("%s leads after it has ended", second)
	}
	poll.Until(t, "the election without a timeout", func() bool {
		select {
		case before := <-e.before:
			return before == "before="+first
		default:
			return false
		}
	})
}

// A follower whose connections a healthy leader refuses cannot win a majority for an election.
func TestRefusedFollower(t *testing.T) {
	errCut = syscall.ECONNREFUSED
	t.Cleanup(func() { errCut = errDown }) // after the nodes have stopped
	l, _ := patientLab(t)
	leader := l.leader()
	var followers []*labNode
	for id, n := range l.nodes {
		if id != leader {
			followers = append(followers, n)
		}
	}
	witness := func(n *labNode) bool {
		answer, err := n.PeerServer().Witness(ctx(t), &clusterv1.WitnessRequest{Leader: leader})
		if err != nil {
			t.Fatal(err)
		}
		return answer.GetGone()
	}
	if witness(followers[0]) || witness(followers[1]) || followers[0].Succeeds(ctx(t), leader) {
		t.Error("a healthy leader is taken for gone")
	}
	alone := followers[0]
	l.setCutBetween(alone.ID(), leader)
	if !witness(alone) || witness(followers[1]) {
		t.Error("the cut link isn't as this test needs it")
	}
	if alone.Succeeds(ctx(t), leader) {
		t.Error("one follower that can't reach the leader may replace it")
	}
	l.stop(leader)
	poll.Until(t, "another leader", func() bool { return alone.IsLeader() || followers[1].IsLeader() })
}

// This node may have taken over the address of a leader that has exited. The node must not ask itself about
// the leader, because that request would recurse.
func TestLeaderLeftItsAddress(t *testing.T) {
	l := newLab(t, nil)
	l.start("n1", "n2")
	l.ready()
	instance := l.nodes["n2"].InstanceID()
	l.stop("n2")
	peer := l.nodes["n1"].PeerServer()
	description := &clusterv1.NodeDescription{Id: "n2", Instance: instance, MemberAddress: l.raft["n2"]}
	request := &clusterv1.IntroduceRequest{Id: "n2", Instance: instance, Node: description, Address: l.raft["n1"]}
	if _, err := peer.Introduce(ctx(t), request); err != nil {
		t.Fatal(err)
	}
	if answer, err := peer.Witness(ctx(t), &clusterv1.WitnessRequest{Leader: "n2"}); err != nil || !answer.GetGone() {
		t.Errorf("Witness = %v, %v; want the leader reported as gone", answer, err)
	}
}
