// Package progress says in words how far the places of a cluster are: edges, name servers and
// the caches of resolvers, with all versions or with one change of DNS. It only reads answers of
// the admin service.
package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Remark is something to be said about places.
type Remark struct {
	Text    string
	Serious bool     // it does not end by itself
	Places  []string // by id
}

// Who names the places, or the first of many.
func (r Remark) Who() string { return Names(r.Places, 12) }

// Names lists names, or the first of many.
func Names(all []string, most int) string {
	if len(all) <= most {
		return strings.Join(all, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(all[:most], ", "), len(all)-most)
}

// Remarks says what places can't do, and what keeps them from showing a version: the most serious
// first, and each once for all that it is true of.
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
			note(p, true, "%s", p.GetReason()) // such as that nobody knows without a leader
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

// Unheard counts the places that have not reported since the leader was elected. They may show
// every version.
func Unheard(places []*adminv1.Place) int {
	n := 0
	for _, p := range places {
		if p.GetVersion() == 0 && p.GetLastContactMs() == 0 {
			n++
		}
	}
	return n
}

// Shows counts the places that show a version, without what they could not use.
func Shows(places []*adminv1.Place, version uint64) int {
	n := 0
	for _, p := range places {
		if p.GetVersion() >= version && len(p.GetRejections()) == 0 {
			n++
		}
	}
	return n
}
