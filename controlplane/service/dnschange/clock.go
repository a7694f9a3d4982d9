package dnschange

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/clock"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// ClockCheckInterval is how often the leader calls ClockKeeper.CatchUp.
const ClockCheckInterval = 250 * time.Millisecond

// ClockKeeper keeps the DNS clock from falling behind the writes in the state.
//
// The DNS clock follows the wall clock, so it goes back when a wall clock that was ahead is corrected, or when such a
// node loses the leadership. Everything that the node has scheduled then lies in the future, and later DNS changes and
// waits queue behind it. The ClockKeeper lets the DNS clock continue from the latest time that a write has seen. That
// releases every kind of record at once, and takes back nothing that a name server has shown.
//
// A ClockKeeper is not safe for concurrent use.
type ClockKeeper struct {
	cfg       service.Config
	questions ask.Questions
	ledger    *Ledger
	// settingsIndex is the version at which the settings, which contain the DNS clock, were last written.
	settingsIndex uint64
	// lastWrite is the highest wall time of the writes from settingsIndex on, in Unix nanoseconds.
	lastWrite int64
	// lastEvent is the key of the newest audit event that was read.
	lastEvent state.Key
}

// NewClockKeeper returns a ClockKeeper. If questions is nil, it trusts this node's clock without asking DNS servers.
func NewClockKeeper(cfg service.Config, questions ask.Questions) *ClockKeeper {
	cfg = cfg.WithDefaults()
	return &ClockKeeper{
		cfg:       cfg,
		questions: questions,
		ledger:    NewLedger(cfg),
		lastEvent: state.Key{Type: statev1.Type_TYPE_AUDIT_EVENT},
	}
}

// CatchUp moves the DNS clock forward if it is behind a write, and returns the wall time that it has skipped.
func (k *ClockKeeper) CatchUp(ctx context.Context) (time.Duration, error) {
	v := k.cfg.Cluster.StaleView()
	before := propagation.ClockOf(v.Settings().GetDnsClock())
	if before.Speed == 0 {
		return 0, nil
	}
	reached := k.latestInstant(v, before)
	due, _ := before.WallTimeOf(reached)
	if !clock.WentBack(due, k.cfg.Now()) || k.serversHavePassed(ctx, reached) {
		return 0, nil
	}
	now := k.cfg.Now()
	if !now.Before(due) {
		// The clock has caught up while the DNS servers were asked.
		return 0, nil
	}
	settings := proto.CloneOf(v.Settings())
	settings.DnsClock = propagation.Clock{DNSTime: reached, WallTime: now, Speed: before.Speed}.Proto()
	result, err := k.cfg.Cluster.Propose(ctx, &statev1.Txn{
		Guards: []*statev1.Guard{{Key: state.SettingsKey().Proto(), ModifyIndex: k.settingsIndex}},
		Puts:   []*statev1.Record{state.NewRecord(state.SettingsKey(), settings)},
	})
	if err != nil || result.Refused != nil {
		return 0, err
	}
	return due.Sub(now), nil
}

// latestInstant returns the latest DNS time that a write in v has seen. Most records store only the end of their delay,
// so the times of their writes come from the audit log.
func (k *ClockKeeper) latestInstant(v *state.View, current propagation.Clock) time.Time {
	if index := v.Get(state.SettingsKey()).GetModifyIndex(); index != k.settingsIndex {
		k.settingsIndex = index
		k.lastWrite = 0
	}
	for r := range v.RecordsAfter(k.lastEvent) {
		k.lastEvent = state.KeyOf(r.GetKey())
		if r.GetCreateIndex() >= k.settingsIndex {
			k.lastWrite = max(k.lastWrite, r.GetAuditEvent().GetTimeUnixNano())
		}
	}
	written := current.Now(time.Unix(0, k.lastWrite)).UnixNano()
	return time.Unix(0, max(written, k.ledger.commitTime(v, k.cfg.Now())))
}

// serversHavePassed reports whether some DNS servers respond, and all of them are past a DNS time. In that case only
// this node's clock is behind, and moving the DNS clock would cut short the delays of the changes in flight.
func (k *ClockKeeper) serversHavePassed(ctx context.Context, instant time.Time) bool {
	if k.questions == nil {
		return false
	}
	asked, err := k.questions.Ask(ctx, syncv1.Domain_DOMAIN_DNS, &syncv1.Query{
		Question: &syncv1.Query_Progress{Progress: &dnsv1.ProgressQuestion{}},
	})
	if err != nil {
		return false
	}
	passed := false
	for _, reply := range asked.Replies {
		if progress := reply.GetAnswer().GetProgress(); progress != nil {
			if progress.GetNow() <= instant.UnixNano() {
				return false
			}
			passed = true
		}
	}
	return passed
}
