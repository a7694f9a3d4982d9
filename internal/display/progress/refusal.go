package progress

import (
	"cmp"
	"fmt"
	"time"

	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// retryWindow is the time within which a refused process that is still running tries again.
const retryWindow = 30 * time.Second

// RefusedName names a refused process.
func RefusedName(r *syncv1.RefusedProcess) string {
	name := cmp.Or(r.GetId(), "a process")
	if r.GetHost() == "" {
		return name
	}
	return name + " at " + r.GetHost()
}

// Refusal explains why a process was refused. The obstacle is Stuck while the process keeps trying, because such a
// process may be serving an outdated configuration.
func Refusal(r *syncv1.RefusedProcess) Obstacle {
	age := time.Duration(r.GetAgeMs()) * time.Millisecond
	return Obstacle{
		Reason: fmt.Sprintf("refused by node %s, %v ago: %s", r.GetNode(), age.Round(time.Second), r.GetReason()),
		Fix:    RefusalFix(r),
		Stuck:  !r.GetRemoved() && age < retryWindow,
	}
}

// RefusalFix returns the advice for a refused process.
func RefusalFix(r *syncv1.RefusedProcess) string {
	return cmp.Or(r.GetFix(), "correct what the reason names, or stop the process")
}
