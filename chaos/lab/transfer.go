package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// requestTimeout limits one request for a transfer. Raft itself gives up after an election timeout.
const requestTimeout = 3 * time.Second

// transferToEach performs the operation transfer or try-transfer.
func (l *Lab) transferToEach(ctx context.Context, operation string, targets fault.Targets) ([]string, error) {
	names, err := l.resolve(ctx, targets)
	if err != nil {
		return nil, err
	}
	transfers := Transfers{
		Sched:    sched.Goroutines{},
		Record:   l.recorder.AddEvent,
		NewKey:   l.newFaultKey,
		Leader:   l.currentLeader,
		Request:  l.requestTransfer,
		MustLead: operation == experiment.Transfer,

		LeaderTimeout: l.leaderTimeout(),
	}
	return names, transfers.ToEach(ctx, names)
}

func (l *Lab) currentLeader(ctx context.Context) string {
	leader, err := l.client.Apply(ctx, supervision.Resolve, "leader")
	if err != nil {
		return ""
	}
	return leader.Members[0]
}

func (l *Lab) member(name string) (load.Member, bool) {
	members := l.Members()
	i := slices.IndexFunc(members, func(m load.Member) bool { return m.Name == name })
	if i < 0 {
		return load.Member{}, false
	}
	return members[i], true
}

// requestTransfer implements Transfers.Request.
func (l *Lab) requestTransfer(ctx context.Context, leader, successor string) (asked bool, err error) {
	m, known := l.member(leader)
	if !known {
		return false, fmt.Errorf("%s is not a member", leader)
	}
	agent := grpc.WithUserAgent(load.UserAgent(l.recorder))
	conn, err := channel.ToCluster("passthrough:///"+m.API, insecure.NewCredentials(), agent)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	admin := adminv1.NewAdminClient(conn)
	// The error of a transfer does not say whether the request arrived, so check first that the leader responds.
	if _, err := admin.Status(ctx, &adminv1.StatusRequest{}); err != nil {
		return false, err
	}
	_, err = admin.TransferLeader(ctx, &adminv1.TransferLeaderRequest{Id: successor})
	return true, err
}

// Transfers performs and records transfers of the leadership, in a real or a simulated cluster.
type Transfers struct {
	Sched  sched.Scheduler
	Record func(history.Line)
	// NewKey returns an unused key for a Fault line.
	NewKey func() string
	// Leader returns the name of the leader, or an empty string during an election.
	Leader func(ctx context.Context) string
	// Request asks the leader to hand over to the successor, or to any voter if successor is empty. asked is false
	// if the request did not reach the leader.
	Request func(ctx context.Context, leader, successor string) (asked bool, err error)
	// MustLead repeats a transfer until its target leads. Otherwise one request is enough, even if it fails.
	MustLead bool
	// LeaderTimeout extends the wait for a leader before a transfer, if it is longer than roleTimeout.
	LeaderTimeout time.Duration
}

const (
	// successionTimeout is how long a successor may take to be known as the leader.
	successionTimeout = 3 * time.Second
	// transferPause is the pause between two transfers, in which the load sees the leader and sends it writes.
	transferPause = 500 * time.Millisecond
)

var errNoLeader = errors.New("there is no leader")

// ToEach transfers the leadership to each of the named nodes in turn.
func (t Transfers) ToEach(ctx context.Context, names []string) error {
	for i, name := range names {
		if i > 0 {
			sched.Pause(ctx, t.Sched, transferPause)
		}
		if err := t.to(ctx, name); err != nil {
			return fmt.Errorf("transfer the leadership to %s: %w", name, err)
		}
	}
	return nil
}

func (t Transfers) to(ctx context.Context, target string) error {
	began := t.Sched.Now()
	// requested is true once a leader has been asked to hand over to the target.
	requested := false
	var failure error
	for {
		leader := t.awaitLeader(ctx, max(roleTimeout, t.LeaderTimeout), "")
		successor := target
		switch {
		case leader == "":
			return errNoLeader
		case leader == target && requested:
			// The transfer took effect after its request had failed.
			return nil
		case failure != nil && t.Sched.Now().Sub(began) > roleTimeout:
			return failure
		case leader == target:
			// A transfer to the leader itself would test nothing, so move the leadership away first.
			successor = ""
		}
		var asked bool
		asked, failure = t.attempt(ctx, leader, successor)
		requested = requested || asked && successor == target
		switch {
		case failure == nil && successor == target, failure != nil && asked && !t.MustLead:
			return nil
		case failure != nil:
			sched.Pause(ctx, t.Sched, transferPause)
		}
	}
}

// attempt requests one transfer, and records it as a fault that lasts until the successor leads.
func (t Transfers) attempt(ctx context.Context, leader, successor string) (asked bool, err error) {
	line := history.Line{Kind: history.Fault, Key: t.NewKey(), Members: []string{leader}}
	line.Value = history.RaftOperation + experiment.Transfer + " from " + leader
	if successor != "" {
		line.Value += " to " + successor
		line.Members = append(line.Members, successor)
	}
	t.Record(line)
	defer t.Record(history.Line{Kind: history.Healed, Key: line.Key})
	asked, err = t.Request(ctx, leader, successor)
	if !asked {
		t.Record(history.Line{Kind: history.Hits, Key: line.Key, Value: "0"})
	}
	if err != nil {
		return asked, err
	}
	switch next := t.awaitLeader(ctx, successionTimeout, leader); {
	case next == "":
		return asked, errors.New("no other node became the leader")
	case next != successor && successor != "":
		return asked, fmt.Errorf("%s became the leader instead", next)
	}
	return asked, nil
}

// awaitLeader waits for a leader other than except, and returns its name. It returns an empty string after the timeout.
func (t Transfers) awaitLeader(ctx context.Context, timeout time.Duration, except string) string {
	for began := t.Sched.Now(); ctx.Err() == nil && t.Sched.Now().Sub(began) < timeout; {
		if leader := t.Leader(ctx); leader != "" && leader != except {
			return leader
		}
		sched.Pause(ctx, t.Sched, readyPollInterval)
	}
	return ""
}
