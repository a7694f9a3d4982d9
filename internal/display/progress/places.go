// Package progress describes in words how far versions and DNS changes have propagated to the places of a
// cluster: edges, name servers and resolver caches. It only reads responses of the admin service.
package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Remark is a status message that applies to one or more edges, name servers or resolvers.
type Remark struct {
	Text string
	// Serious is true if the problem will not resolve by itself.
	Serious bool
	// Places lists the IDs of the edges, name servers and resolvers that the message is about.
	Places []string
}

// Who lists the IDs of the servers that the remark is about, abbreviating a long list.
func (r Remark) Who() string { return Names(r.Places, 12) }

// Names joins the names in all for display. It abbreviates the list if it has more entries than the limit
// most.
func Names(all []string, most int) string {
	if len(all) <= most {
		return strings.Join(all, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(all[:most], ", "), len(all)-most)
}

// Remarks describes the problems of edges, name servers and resolvers, including whatever keeps them from
// serving the given version. The most serious remarks come first, and each remark lists all the servers
// that it applies to.
func Remarks(places []*adminv1.Place, version uint64) []Remark {
	var out []Remark
	note := func(p *adminv1.Place, serious bool, format string, args ...any) {
		text := fmt.Sprintf(format, args...)
		i := slices.IndexFunc(out, func(r Remark) bool { return r.Text == text })
		if i < 0 {
			i, out = len(out), append(out, Remark{Text: text, Serious: serious})
		}
		out[i].Places = append(out[i].Places, p.GetId())
	}
	for _, p := range places {
		for _, r := range p.GetRejections() {
			note(p, true, "can't use %s: %s", cmp.Or(r.GetResource(), "the snapshot"), r.GetReason())
		}
		switch {
		case p.GetState() == "unreachable" && p.GetLastContactMs() == 0:
			// Show the reason that the admin service gave. One example is that the state is unknown while
			// the cluster has no leader.
			note(p, true, "%s", p.GetReason())
		case p.GetState() == "unreachable":
			note(p, true, "can't be reached")
		case p.GetState() == "degraded":
			note(p, true, "%s", p.GetReason())
		case p.GetVersion() >= version:
		case p.GetVersion() == 0 && p.GetLastContactMs() == 0:
			note(p, false, "%s", cmp.Or(p.GetReason(), "has not reported since the leader was elected"))
		case p.GetVersion() == 0:
			note(p, false, "starting")
		default:
			note(p, false, "%d behind, at version %d", version-p.GetVersion(), p.GetVersion())
		}
	}
	slices.SortStableFunc(out, func(a, b Remark) int {
		switch {
		case a.Serious == b.Serious:
			return cmp.Compare(len(b.Places), len(a.Places))
		case a.Serious:
			return -1
		}
		return 1
	})
	return out
}

// Unheard counts the places (edges, name servers and resolvers) that have not reported since the leader was
// elected. Their version is unknown.
func Unheard(places []*adminv1.Place) int {
	n := 0
	for _, p := range places {
		if p.GetVersion() == 0 && p.GetLastContactMs() == 0 {
			n++
		}
	}
	return n
}

// Shows counts the places (edges, name servers and resolvers) that serve the given version or a later one,
// and have rejected no resources.
func Shows(places []*adminv1.Place, version uint64) int {
	n := 0
	for _, p := range places {
		if p.GetVersion() >= version && len(p.GetRejections()) == 0 {
			n++
		}
	}
	return n
}
