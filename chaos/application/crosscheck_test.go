package application

import (
	"context"
	"slices"
	"testing"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// servingAdmin is a cluster whose edges report a number of successes.
type servingAdmin struct {
	adminv1.AdminClient
	successes int
}

func (s servingAdmin) ReadRequests(context.Context, *adminv1.ReadRequestsRequest, ...grpc.CallOption) (*adminv1.ReadRequestsResponse, error) {
	return &adminv1.ReadRequestsResponse{Requests: slices.Repeat([]*adminv1.ServedRequest{{Succeeded: true}}, s.successes)}, nil
}

func TestOneHiddenErrorIsFound(t *testing.T) {
	for successes, want := range map[int]bool{19: true, 20: false} {
		a := &Application{cfg: Config{Admin: servingAdmin{successes: successes}}, session: &session{sending: semaphore.NewWeighted(maxInFlight), healthy: scenario{}.surveyAt(-1)}}
		for range 20 {
			a.requests.begin()(nil)
		}
		if hidden, err := a.findHiddenErrors(t.Context()); err != nil || (hidden != "") != want {
			t.Errorf("with %d of 20 successes at the edges, got %q and %v, want a hidden error: %t", successes, hidden, err, want)
		}
	}
}
