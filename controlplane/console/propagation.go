package console

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// maxWrites is how many writes a page lists.
const maxWrites = 50

// write is an entry of the audit log, with the number of edges, name servers and resolvers that have
// applied it.
type write struct {
	*adminv1.AuditEvent
	Shown, Places int
}

// Records names the records that were changed, at most the first few.
func (w write) Records() string {
	const shown = 3
	var names []string
	for _, c := range w.GetChanges()[:min(shown, len(w.GetChanges()))] {
		names = append(names, strings.ReplaceAll(c.GetType(), "-", " ")+" "+c.GetId())
	}
	if more := len(w.GetChanges()) + int(w.GetMoreChanges()) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	if w.GetWipe() {
		return "everything deleted"
	}
	return strings.Join(names, ", ")
}

// Who returns the caller's ARN without the prefix that all callers share.
func (w write) Who() string { return strings.TrimPrefix(w.GetPrincipal(), "arn:aws:iam::") }

// Program returns the first word of the caller's user agent.
func (w write) Program() string {
	program, _, _ := strings.Cut(w.GetUserAgent(), " ")
	return program
}

// moment formats a time, and includes the date if it is not today.
func moment(unixNano int64) string {
	at := time.Unix(0, unixNano).UTC()
	if at.Format(time.DateOnly) == time.Now().UTC().Format(time.DateOnly) {
		return at.Format("15:04:05") + " UTC"
	}
	return at.Format("2006-01-02 15:04:05") + " UTC"
}

// refusals collects the error messages of calls that are not essential to a page.
type refusals []string

func (r *refusals) note(err error) {
	if err != nil {
		*r = append(*r, apierr.FromGRPC(err).Message)
	}
}

// writes lists the latest writes.
func (v *visit) writes() error {
	audit, err := v.admin.ListAuditEvents(v.ctx, &adminv1.ListAuditEventsRequest{Newest: true, Limit: maxWrites})
	if err != nil {
		return err
	}
	var page struct {
		Refused refusals
		Writes  []write
	}
	status, err := v.admin.Status(v.ctx, &adminv1.StatusRequest{})
	page.Refused.note(err)
	every := 0
	for _, e := range slices.Backward(audit.GetEvents()) {
		w := write{e, progress.Shows(status.GetPlaces(), e.GetIndex()), len(status.GetPlaces())}
		page.Writes = append(page.Writes, w)
		if w.Shown < w.Places {
			every = renewal(status.GetPlaces(), e.GetIndex())
		}
	}
	return v.show("changes", frame{Title: "Propagation", Live: anything, Every: every, Data: page})
}

// These are reload intervals in seconds. A page uses the short one while a change is progressing, and the
// long one while it waits for something slow.
const (
	often  = 2
	seldom = 10
)

// renewal returns the reload interval, in seconds, for a page that waits for edges or DNS servers to apply
// a version. The interval is short as long as a reachable one lacks the version.
func renewal(places []*adminv1.Place, version uint64) int {
	for _, p := range places {
		if p.GetVersion() < version && p.GetState() != "unreachable" {
			return often
		}
	}
	return seldom
}

// journey is the progress of one version to the edges and resolvers.
type journey struct {
	Version uint64
	Writes  []write
	Edges   []*adminv1.Place
	Changes []*adminv1.DnsChangeStatus
	Steps   []progress.Step
	DNS     *adminv1.DnsStatus
	// Unasked maps each DNS server that did not respond to the reason.
	Unasked map[string]string
	Refused refusals
}

// change shows the propagation of one version.
func (v *visit) change() error {
	version, err := strconv.ParseUint(v.r.PathValue("version"), 10, 64)
	if err != nil || version == 0 {
		return apierr.NotFound("There is no version %.40q: it must be a number, as in x-postern-version", v.r.PathValue("version"))
	}
	status, err := v.admin.Status(v.ctx, &adminv1.StatusRequest{})
	if err != nil {
		return err
	}
	if status.GetLeader() == "" {
		return apierr.New(apierr.KindUnavailable, "", "The cluster has no leader, so the progress of its changes is unknown")
	}
	if version > status.GetIndex() {
		return apierr.NotFound("There is no version %d yet: the newest is %d", version, status.GetIndex())
	}
	j := &journey{Version: version, DNS: status.GetDns()}
	j.Edges, _ = split(status.GetPlaces())
	audit, err := v.admin.ListAuditEvents(v.ctx, &adminv1.ListAuditEventsRequest{
		After: fmt.Sprintf("%020d.000000", version),
		Limit: maxWrites,
	})
	j.Refused.note(err)
	for _, e := range audit.GetEvents() {
		if e.GetIndex() == version {
			j.Writes = append(j.Writes, write{AuditEvent: e})
		}
	}
	names, err := v.admin.FollowDnsChanges(v.ctx, &adminv1.FollowDnsChangesRequest{Index: version})
	j.Refused.note(err)
	j.Changes, j.Steps = names.GetChanges(), progress.Steps(names)
	if len(j.Changes) > 0 {
		j.Unasked = names.GetUnreached()
	}
	j.Refused.note(v.privateDNS(j))
	return v.show("change", frame{Title: fmt.Sprintf("Version %d", version), Live: "place settings dns-fault", Every: j.renewal(), Data: j})
}

// split separates the edges from the name servers and resolvers. It sorts numbers in names by value, so
// edge2 comes before edge10.
func split(places []*adminv1.Place) (edges, resolvers []*adminv1.Place) {
	sorted := slices.SortedFunc(slices.Values(places), func(a, b *adminv1.Place) int {
		return cmp.Or(cmp.Compare(len(a.GetId()), len(b.GetId())), cmp.Compare(a.GetId(), b.GetId()))
	})
	for _, p := range sorted {
		if p.GetKind() == "edge" {
			edges = append(edges, p)
		} else {
			resolvers = append(resolvers, p)
		}
	}
	return edges, resolvers
}

// renewal returns the page's reload interval in seconds, or 0 once all edges and DNS servers have the
// version.
func (j *journey) renewal() int {
	every := 0
	if progress.Shows(j.Edges, j.Version) < len(j.Edges) {
		every = renewal(j.Edges, j.Version)
	}
	for _, s := range j.Waiting() {
		if left := time.Until(s.UntilWall); left < time.Minute && !s.UntilWall.IsZero() {
			return often
		}
		every = cmp.Or(every, seldom)
	}
	return every
}

// Names returns the DNS names that changed, or only the first few if there are many.
func (j *journey) Names() (names []string) {
	const shown = 6
	all := 0
	for _, change := range j.Changes {
		for _, name := range change.GetNames() {
			if slices.Contains(change.GetRemoved(), name) {
				name += " (removed)"
			}
			if all++; all <= shown {
				names = append(names, name)
			}
		}
	}
	if all > shown {
		names = append(names, fmt.Sprintf("and %d more", all-shown))
	}
	return names
}

// Waiting returns the unfinished steps, in the order in which they will finish.
func (j *journey) Waiting() []progress.Step {
	waiting := slices.DeleteFunc(slices.Clone(j.Steps), func(s progress.Step) bool { return s.State == progress.Done })
	slices.SortStableFunc(waiting, func(a, b progress.Step) int {
		// Steps that never finish sort last.
		if a.UntilWall.IsZero() != b.UntilWall.IsZero() {
			return map[bool]int{true: 1, false: -1}[a.UntilWall.IsZero()]
		}
		return a.UntilWall.Compare(b.UntilWall)
	})
	return waiting
}

// timeline is the width of a step's progress bar. The bar spans the time from the commit until the last
// step finishes.
const timeline = 160

// Mark returns the position of an instant on the progress bar.
func (j *journey) Mark(at time.Time) int {
	first, last := time.Now(), time.Now()
	for _, s := range j.Steps {
		if committed := time.Unix(0, s.Change.GetSubmittedAtUnixNano()); committed.Before(first) {
			first = committed
		}
		if s.UntilWall.After(last) {
			last = s.UntilWall
		}
	}
	return int(timeline * at.Sub(first) / max(last.Sub(first), 1))
}

// Now returns the position of the current time on the progress bar.
func (j *journey) Now() int { return j.Mark(time.Now()) }

// Done returns the names of the name servers and resolvers that already serve the change.
func (j *journey) Done() (names []string) {
	for _, s := range j.Steps {
		if s.State == progress.Done && !slices.Contains(names, s.Place) {
			names = append(names, s.Place)
		}
	}
	return names
}

// Look returns the summary of the edges' progress.
func (j *journey) Look() look { return lookAt(j.Edges, j.Version) }

// look summarizes the progress of a set of edges or DNS servers, with remarks about the notable ones and a
// short label for each.
type look struct {
	Remarks []progress.Remark
	Tags    []tag
}

type tag struct{ Name, Class string }

func lookAt(places []*adminv1.Place, version uint64) look {
	l := look{Remarks: progress.Remarks(places, version)}
	classes := map[string]string{}
	// Iterate backward, because later assignments overwrite earlier ones, and the first remark is the most
	// serious.
	for _, r := range slices.Backward(l.Remarks) {
		for _, id := range r.Places {
			classes[id] = map[bool]string{true: "bad", false: "warn"}[r.Serious]
		}
	}
	for _, p := range places {
		l.Tags = append(l.Tags, tag{p.GetId(), cmp.Or(classes[p.GetId()], "good")})
	}
	return l
}

// Live reports whether every edge, name server and resolver is known to serve the version.
func (j *journey) Live() bool {
	return progress.Shows(j.Edges, j.Version) == len(j.Edges) && len(j.Waiting())+len(j.Unasked)+len(j.Refused) == 0
}

// Sentence summarizes in one sentence how far the version has propagated and when it will be everywhere.
func (j *journey) Sentence() string {
	edges := "Live on " + ofAll(progress.Shows(j.Edges, j.Version), len(j.Edges), "edge")
	if n := progress.Unheard(j.Edges); n > 0 {
		edges += fmt.Sprintf(" (%d have not reported since the leader was elected)", n)
	}
	waiting := j.Waiting()
	if len(waiting) == 0 {
		if len(j.Steps) > 0 && len(j.Unasked) == 0 {
			return edges + ", and everywhere in DNS"
		}
		return edges
	}
	last := waiting[len(waiting)-1]
	// Prefer to name a lagging name server rather than a resolver, because resolvers cannot catch up before
	// it does. Its short name, such as ns2, is also the same in every DNS server process.
	for _, s := range waiting {
		if s.Kind != "resolver" {
			last = s
		}
	}
	name := last.Place
	// Shorten an ID such as dns1-ns2 to ns2.
	if last.Kind == "authority" {
		name = name[strings.LastIndex(name, "-")+1:]
	}
	switch {
	case last.Kind == "resolver" && !last.UntilWall.IsZero():
		return fmt.Sprintf("%s; caches may give the older answer for %s", edges, left(last.UntilWall))
	case !last.UntilWall.IsZero():
		return fmt.Sprintf("%s; %s gets it in %s", edges, name, left(last.UntilWall))
	case last.Until.IsZero():
		return fmt.Sprintf("%s; %s: %s", edges, name, last.Words())
	}
	return edges + "; DNS is waiting, because the DNS clock is frozen"
}

// left formats the time that remains until t.
func left(t time.Time) string {
	if d := max(time.Until(t), 0); d < time.Minute {
		return fmt.Sprintf("%.0f s", math.Ceil(d.Seconds()))
	}
	return time.Until(t).Round(time.Second).String()
}

// ofAll formats a count such as "2 of 3 edges" or "all 3 edges".
func ofAll(n, all int, noun string) string {
	switch {
	case all == 0:
		return "no " + noun + ": there is none"
	case all == 1 && n == 1:
		return "the only " + noun
	case n == all:
		return fmt.Sprintf("all %d %ss", all, noun)
	}
	return fmt.Sprintf("%d of %d %ss", n, all, noun)
}
