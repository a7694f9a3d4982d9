package controlplane

import (
	"context"
	"time"

	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/sched"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// warnEvery is the shortest time between two searches for things that would fail on AWS.
	warnEvery = time.Second
	// warnShare limits the searches to one part in warnShare of the leader's time, however large the state is.
	warnShare = 100
)

// logWarnings logs, while this node is the leader, each part of the configuration that would fail on AWS. A deployment
// passes through incomplete states, such as a stage whose function has no permission yet. A finding is therefore logged
// only if two searches in a row find it, and no search runs during a stack operation.
func (s *Server) logWarnings(ctx context.Context) error {
	var (
		// seen counts, for each message, the consecutive searches that have found it.
		seen     = map[string]int{}
		findings []leniency.Finding
		searched uint64
	)
	for pause := warnEvery; sched.Sleep(ctx, pause); {
		v := s.node.StaleView()
		if !s.node.IsLeader() {
			continue
		}
		pause = warnEvery
		if v.Index() != searched {
			began := time.Now()
			if deploying(v) {
				continue
			}
			findings = leniency.Find(v, "")
			searched = v.Index()
			pause = max(warnEvery, warnShare*time.Since(began))
		}
		now := make(map[string]int, len(findings))
		for _, f := range findings {
			now[f.Message] = seen[f.Message] + 1
			if now[f.Message] == 2 {
				s.cfg.Logger.Warn(f.Message, "component", "warnings", "kind", string(f.Kind), "account", f.Subject.Account)
			}
		}
		seen = now
	}
	return nil
}

// deploying reports whether any stack has an operation in progress.
func deploying(v *state.View) bool {
	for r := range v.All(statev1.Type_TYPE_STACK) {
		if r.GetStack().GetOperation() != nil {
			return true
		}
	}
	return false
}
