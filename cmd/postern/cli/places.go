package cli

import (
	"cmp"
	"io"
	"strings"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Rejection is the JSON form of a resource that a place (an edge, name server or resolver) could not apply.
type Rejection struct {
	Place    string `json:"place"`
	Resource string `json:"resource"`
	Reason   string `json:"reason"`
}

// Rejections returns rejections for JSON output.
func Rejections(list []*adminv1.Rejection) []Rejection {
	var out []Rejection
	for _, r := range list {
		out = append(out, Rejection{r.GetPlace(), r.GetResource(), r.GetReason()})
	}
	return out
}

// ReasonsShown is how many rejected resources fit into the one-line status of an edge or DNS server. If
// there are more, commands print the full list separately.
const ReasonsShown = 3

// PrintRejections prints each rejection with its reason, after an empty line.
func PrintRejections(w io.Writer, list []*adminv1.Rejection) {
	if len(list) == 0 {
		return
	}
	Fprintln(w)
	rows := [][]string{{"REJECTED BY", "RESOURCE", "REASON"}}
	for _, r := range list {
		resource := cmp.Or(r.GetResource(), "the snapshot")
		rows = append(rows, []string{r.GetPlace(), resource, r.GetReason()})
	}
	Table(w, rows)
}

// DNSClock is the state of the DNS clock, as JSON output has it.
type DNSClock struct {
	Profile string  `json:"profile"`
	Speed   float64 `json:"speed"`
	Now     string  `json:"now"`
	Frozen  bool    `json:"frozen"`
}

// Blockers returns "waiting for" followed by the IDs of the first three edges or DNS servers in places, or
// "" if the list is empty.
func Blockers(places []*adminv1.Place) string {
	var names []string
	for i, p := range places {
		if i == 3 {
			names = append(names, "…")
			break
		}
		names = append(names, p.GetId())
	}
	if len(names) == 0 {
		return ""
	}
	return "waiting for " + strings.Join(names, ", ")
}
