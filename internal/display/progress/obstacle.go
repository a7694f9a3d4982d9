package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Obstacle says what keeps a place (an edge, name server or resolver) from serving a version.
type Obstacle struct {
	// Reason describes the cause, and Fix says what the user can do about it.
	Reason, Fix string
	// Stuck is true if the obstacle is not expected to disappear by itself.
	Stuck bool
}

// Evidence is what a cluster has reported about the propagation of its versions. Any part may be missing,
// for example because the caller lacks the permission to read it.
type Evidence struct {
	Status *adminv1.StatusResponse
	// Steps contains the progress of the DNS changes that may be holding places back.
	Steps []Step
	// Faults lists the active DNS faults, in the syntax of `postern fault add`.
	Faults []string
}

// Obstacle explains why a place does not serve the given version, or serves it with a defect. It returns
// false if it finds nothing wrong with the place.
func (e Evidence) Obstacle(p *adminv1.Place, version uint64) (Obstacle, bool) {
	switch p.GetState() {
	case "unreachable":
		return Obstacle{Reason: p.GetReason(), Fix: unreachableFix(p), Stuck: true}, true
	case "nacked":
		return Obstacle{Reason: p.GetReason(), Fix: "correct what the reason names; the process's log says more", Stuck: true}, true
	}
	if step, ok := e.worstStep(p, version); ok {
		return e.ofStep(step), true
	}
	switch newest := e.Status.GetIndex(); {
	case p.GetVersion() >= version:
		return Obstacle{}, false
	case e.Status != nil && version > newest && p.GetVersion() >= newest:
		return Obstacle{
			Reason: fmt.Sprintf("version %d does not exist yet: the newest version is %d", version, newest),
			Fix:    "use the x-postern-version of a write to this cluster, or --latest",
		}, true
	case p.GetState() == "starting":
		return Obstacle{Reason: p.GetReason(), Fix: "give it time to connect and to load its first snapshot"}, true
	}
	return Obstacle{
		Reason: fmt.Sprintf("has not acknowledged version %d yet", version),
		Fix:    "if this lasts, check its disk and its connection to the nodes (postern fault list shows injected faults)",
	}, true
}

// ConfirmFix is the advice for the placeholder that blocks the waits of a cluster that replaces another cluster.
const ConfirmFix = "stop the old cluster's nodes permanently, and every edge and DNS server that postern status does not " +
	"show as ready. Then run: postern admin places confirm"

// unreachableFix returns the advice for an unreachable place. The advice names the process, so that all places of one
// DNS server share it.
func unreachableFix(p *adminv1.Place) string {
	const repair = "start it, or repair its connection to the nodes (postern fault list shows injected faults); "
	remove := "postern admin places remove " + cmp.Or(p.GetCarrier(), p.GetId())
	bound := time.Duration(p.GetMaxStalenessMs()) * time.Millisecond
	expiry := fmt.Sprintf("it expires by itself after %v of silence (its --max-staleness)", bound)
	expires := p.GetEphemeral() && bound > 0
	// A retired place stands for a process that has lost its ID, so starting that process cannot help.
	retired := strings.Contains(p.GetId(), "~")
	switch {
	case p.GetRefusal() != nil:
		return RefusalFix(p.GetRefusal())
	case retired && expires:
		return "wait: " + expiry
	case strings.HasPrefix(p.GetId(), "unlisted~restore/"):
		return ConfirmFix
	case retired:
		return "wait until its --max-staleness has passed; if it had no such limit and is gone permanently: " + remove
	case expires:
		return repair + "if it is gone permanently, " + expiry
	}
	return repair + "if it is gone permanently: " + remove
}

// worstStep returns the DNS change, up to the given version, that holds a place back the longest.
func (e Evidence) worstStep(p *adminv1.Place, version uint64) (Step, bool) {
	var open []Step
	for _, s := range e.Steps {
		if !s.Over() && s.Kind != "server" && s.Change.GetIndex() <= version && e.reportsFor(p, s) {
			open = append(open, s)
		}
	}
	if len(open) == 0 {
		return Step{}, false
	}
	never := func(s Step) int {
		if s.Until.IsZero() {
			return 1
		}
		return 0
	}
	return slices.MaxFunc(open, func(a, b Step) int { return cmp.Or(cmp.Compare(never(a), never(b)), a.Until.Compare(b.Until)) }), true
}

// reportsFor reports whether a step counts toward the version of a place. The resolvers of VPCs are not
// places themselves: they count toward the public resolver of their DNS server.
func (e Evidence) reportsFor(p *adminv1.Place, s Step) bool {
	resolver, _, _ := strings.Cut(s.Place, "/")
	if resolver == p.GetId() {
		return true
	}
	server, public := strings.CutSuffix(p.GetId(), "-resolver")
	registered := slices.ContainsFunc(e.Status.GetPlaces(), func(other *adminv1.Place) bool { return other.GetId() == resolver })
	return public && !registered && strings.HasPrefix(resolver, server+"-vpc-")
}

// ofStep describes a DNS change that a name server or resolver does not show yet.
func (e Evidence) ofStep(s Step) Obstacle {
	change := fmt.Sprintf("DNS change %s of version %d (%s)", s.Change.GetId(), s.Change.GetIndex(), Names(s.Change.GetNames(), 1))
	var o Obstacle
	switch s.State {
	case "lost":
		o.Reason = change + " was lost"
	case "overtaken":
		o.Reason = change + " was overtaken by an older change"
	case "stale":
		o.Reason = "a cached answer in " + s.Place + " is older than " + change
	default:
		o.Reason = change + " is still propagating"
	}
	if s.Kind == "resolver" && s.State != "stale" {
		o.Reason += " at a name server"
	}
	// Round up, so that advancing the DNS clock by this time is enough.
	left := s.Until.Sub(s.Now).Truncate(time.Second) + time.Second
	switch {
	case s.Until.IsZero():
		o.Stuck = true
		o.Fix = "send the change again: deploy the API, or repeat the association or the UPSERT. " +
			"If that is impossible, postern dns advance 1h makes Postern resend it"
	case s.UntilWall.IsZero():
		o.frozen(left)
	default:
		o.running(time.Until(s.UntilWall), left)
	}
	if len(e.Faults) > 0 {
		o.Fix += ". Active DNS faults (" + Names(e.Faults, 3) + ") can affect new changes too: postern fault clear clears them"
	}
	return o
}
