package console

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/internal/display/condition"
	"github.com/posternhq/postern/internal/fault"
)

// drawnLink is a line between two cards. Its coordinates are percentages of a strip that is as wide as the rows, so that
// the lines follow the cards at every width.
type drawnLink struct {
	From, To string
	Path     string
	// Class is "live", "slow" or "cut". IsIdle is true for a faulty link that the two processes do not use now.
	Class  string
	IsIdle bool
	// Label names the fault at the point X, Y. Title is the tooltip.
	Label, Title string
	X, Y         float64
	// Version is the receiver's version. The browser animates the link when it changes.
	Version uint64
}

// centerOf returns the middle of card i in a row.
func centerOf(i int, row []processCard) float64 { return 100 * (float64(i) + 0.5) / float64(len(row)) }

// replicationLinks returns arcs from the leader to its followers, and between any two nodes whose link has a fault.
func replicationLinks(nodes []processCard, faults []fault.Fault) (links []drawnLink) {
	for left := range nodes {
		for right := left + 1; right < len(nodes); right++ {
			from, to := left, right
			if nodes[right].IsLeader {
				from, to = right, left
			}
			follows := nodes[to].Version.IsCurrent || nodes[to].State == condition.Degraded
			link, ok := newLink(nodes[from], nodes[to], nodes[from].IsLeader && follows, faults)
			if !ok {
				continue
			}
			// A longer arc is higher, so that arcs and their labels never coincide.
			height := 12 + 74*float64(right-left)/float64(len(nodes)-1)
			start, end := centerOf(from, nodes), centerOf(to, nodes)
			// A cubic curve reaches three quarters of the height of its control points.
			control := 100 - height/0.75
			link.Path = fmt.Sprintf("M%.1f 100C%.1f %.1f %.1f %.1f %.1f 100", start, start, control, end, control, end)
			link.X = (start + end) / 2
			link.Y = 100 - height
			links = append(links, link)
		}
	}
	return links
}

// distributionLinks returns a line to each server from its node, and from every node to which its link has a fault.
func distributionLinks(nodes, servers []processCard, faults []fault.Fault) (links []drawnLink) {
	for i, node := range nodes {
		for j, server := range servers {
			link, ok := newLink(node, server, server.Upstream == node.Name, faults)
			if !ok {
				continue
			}
			start, end := centerOf(i, nodes), centerOf(j, servers)
			link.Path = fmt.Sprintf("M%.1f 0C%.1f 35 %.1f 65 %.1f 100", start, start, end, end)
			// Lines cross in the middle, where a label could be taken for another line's. Only a server's own
			// connection therefore has a label, at 0.8 of the curve.
			link.X = start + 0.896*(end-start)
			link.Y = 79.5
			if link.IsIdle {
				link.Label = ""
			}
			links = append(links, link)
		}
	}
	return links
}

// newLink describes the link between two processes. It returns false for a link that is neither in use nor faulty.
func newLink(from, to processCard, isUsed bool, faults []fault.Fault) (drawnLink, bool) {
	link := drawnLink{From: from.Name, To: to.Name, Class: "live", Title: from.Name + " sends changes to " + to.Name}
	found := condition.LinkBetween(from.Name, to.Name, faults)
	if isUsed && !found.IsCut {
		link.Version = to.Version.Number
	}
	if len(found.Faults) == 0 {
		return link, isUsed
	}
	var effects []string
	for _, f := range found.Faults {
		effect := effectOfFault(f)
		if !f.Both {
			effect += " (one way)"
		}
		effects = appendDistinct(effects, effect)
	}
	link.Class = "slow"
	link.IsIdle = !isUsed
	link.Label = strings.Join(effects, ", ")
	link.Title = from.Name + " and " + to.Name + ": " + link.Label
	if found.IsCut {
		link.Class = "cut"
		link.Label = "✕"
	}
	return link, true
}

// effectOfFault returns the end of a fault's text, such as "delay 200ms".
func effectOfFault(f fault.Fault) string {
	f.On = nil
	f.To = nil
	return strings.Join(strings.Fields(f.String())[1:], " ")
}
