package cloudformation

import (
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/status"
	"github.com/posternhq/postern/controlplane/service"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestCreationIsOverdue(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	stack := &cfnv1.Stack{
		StackStatus:      status.CreateInProgress.Proto(),
		CreationTime:     new(service.FormatTimestamp(began)),
		TimeoutInMinutes: new(int32(5)),
	}
	for after, want := range map[time.Duration]bool{4 * time.Minute: false, 6 * time.Minute: true} {
		o := &operationRun{server: New(Config{Config: service.Config{Now: func() time.Time { return began.Add(after) }}}), stack: &statev1.Stack{Stack: stack}}
		if o.overdue() != want {
			t.Errorf("after %v: %v", after, !want)
		}
	}
}
