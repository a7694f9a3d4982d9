package cluster

import (
	"slices"

	"github.com/hashicorp/raft"
)

// memberList is a membership. It must not be modified.
type memberList []raft.Server

// members returns the newest membership that this node knows, which is empty until raft runs.
func (n *Node) members() memberList {
	if r := n.raft.Load(); r != nil {
		return r.GetConfiguration().Configuration().Servers
	}
	return nil
}

// address returns the address of the member with a raft ID, or "" if there is no such member.
func (l memberList) address(id string) string {
	for _, s := range l {
		if string(s.ID) == id {
			return string(s.Address)
		}
	}
	return ""
}

// contains reports whether a member has the raft ID.
func (l memberList) contains(id string) bool { return l.address(id) != "" }

// isVoter reports whether a voter has the raft ID.
func (l memberList) isVoter(id string) bool {
	return slices.ContainsFunc(l, func(s raft.Server) bool { return string(s.ID) == id && s.Suffrage == raft.Voter })
}

// named returns the member that has a name.
func (l memberList) named(name string) (member raft.Server, found bool) {
	i := slices.Index(l.names(), name)
	if i < 0 {
		return raft.Server{}, false
	}
	return l[i], true
}

// ids returns the raft IDs of the members.
func (l memberList) ids() (ids []string) {
	for _, s := range l {
		ids = append(ids, string(s.ID))
	}
	return ids
}

func (l memberList) names() []string { return namesOf(l.ids()) }
