package controlplane

import (
	"context"
	"time"

	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// A follower asks for the places every lastKnownInterval, plus lastKnownIntervalPerPlace for each place. The second term
// bounds the leader's work in a large cluster.
const (
	lastKnownInterval         = 2 * time.Second
	lastKnownIntervalPerPlace = 50 * time.Millisecond
)

// runLastKnownLoop asks the leader for the versions of the places until ctx ends. The admin service stores them, so
// that this node can report the last known versions if it outlives the majority.
func (s *Server) runLastKnownLoop(ctx context.Context) error {
	for pause := lastKnownInterval; sched.Sleep(ctx, pause); {
		if s.node.IsLeader() {
			continue
		}
		// After an error, the stored versions only grow older.
		status, _ := s.admin.Status(ctx, &adminv1.StatusRequest{PlacesOnly: true})
		pause = lastKnownInterval + time.Duration(len(status.GetPlaces()))*lastKnownIntervalPerPlace
	}
	return nil
}
