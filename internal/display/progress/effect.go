package progress

import (
	"fmt"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// OfEffect describes an effect of a write that has not started yet. The fix is empty if the DNS clock has no
// known influence on the effect.
func OfEffect(e *adminv1.PendingEffect) Obstacle {
	o := Obstacle{Reason: e.GetReason()}
	// Round up, so that advancing the DNS clock by this time is enough.
	left := time.Duration(e.GetDnsLeftMs()/1000+1) * time.Second
	switch {
	case e.GetPlace() != "":
		o.Reason += " (reported by " + e.GetPlace() + ")"
	case e.GetDnsLeftMs() == 0:
		o.Stuck = true
	case e.GetLeftMs() == 0:
		o.frozen(left)
	default:
		o.running(time.Duration(e.GetLeftMs())*time.Millisecond, left)
	}
	return o
}

// frozen adds that the obstacle lasts until the frozen DNS clock has moved by dnsLeft.
func (o *Obstacle) frozen(dnsLeft time.Duration) {
	o.Stuck = true
	o.Reason += ", and the DNS clock is frozen"
	o.Fix = fmt.Sprintf("run postern dns clock --speed 1, or postern dns advance %s", dnsLeft)
}

// running adds how long the obstacle lasts, on the wall clock and on the DNS clock.
func (o *Obstacle) running(left, dnsLeft time.Duration) {
	o.Reason += ", for another " + For(left)
	o.Fix = fmt.Sprintf("wait, or skip the time with postern dns advance %s", dnsLeft)
}
