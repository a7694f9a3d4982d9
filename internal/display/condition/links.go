package condition

import (
	"slices"
	"strings"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// BrokenLink is a pair of running nodes, of which From cannot call To.
type BrokenLink struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Address is the address of To.
	Address string `json:"address"`
	// IsMutual is true if To cannot call From either.
	IsMutual bool `json:"mutual,omitempty"`
}

// String names the link and its direction.
func (l BrokenLink) String() string {
	if l.IsMutual {
		return l.From + " and " + l.To + " cannot reach each other"
	}
	return l.From + " cannot reach " + l.To
}

// Fix says what the operator can do about the link.
func (l BrokenLink) Fix() string {
	if l.IsMutual {
		return "both nodes run, so check `postern fault list`, and the routes and the firewalls between them"
	}
	return "both nodes run, so check `postern fault list`, and that the firewalls let " + l.From + " connect to " + l.Address
}

// BrokenLinks lists broken links between nodes.
type BrokenLinks []BrokenLink

// BrokenLinksOf returns the links that the nodes report as broken, with one entry for each pair.
func BrokenLinksOf(nodes []*adminv1.Node) (links BrokenLinks) {
	for i, from := range nodes {
		for j, to := range nodes {
			isMutual := slices.Contains(to.GetCannotReach(), from.GetId())
			if slices.Contains(from.GetCannotReach(), to.GetId()) && (!isMutual || i < j) {
				links = append(links, BrokenLink{From: from.GetId(), To: to.GetId(), Address: to.GetAddress(), IsMutual: isMutual})
			}
		}
	}
	return links
}

// At returns the links that begin or end at a node.
func (links BrokenLinks) At(node string) BrokenLinks {
	return slices.DeleteFunc(slices.Clone(links), func(l BrokenLink) bool { return l.From != node && l.To != node })
}

// String names all links.
func (links BrokenLinks) String() string {
	var texts []string
	for _, l := range links {
		texts = append(texts, l.String())
	}
	return strings.Join(texts, "; ")
}
