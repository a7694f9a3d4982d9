package cluster

import (
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// addressBook holds the addresses that other nodes have announced to this node. A member may restart at a new
// address while raft's membership still lists the old address. Updating the membership can require reaching
// that member, so the announced address is used first. For a node that announced nothing, the address in
// the membership applies.
type addressBook struct {
	mu        sync.Mutex
	announced map[string]announcement
}

// announcement is the address at which a member runs.
type announcement struct {
	address string
	// replaces is the member's address in the membership, or "" if that was not known. The announcement ends when the
	// membership lists another address, which is then the newer of the two.
	replaces string
}

func (a *addressBook) set(id string, announced announcement) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.announced == nil {
		a.announced = make(map[string]announcement)
	}
	a.announced[id] = announced
}

// get returns the address that a member has announced, or "".
func (a *addressBook) get(member raft.Server) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	announced := a.announced[string(member.ID)]
	if announced.replaces != "" && announced.replaces != string(member.Address) {
		return ""
	}
	return announced.address
}

// prune deletes the announcements of the nodes that are not in a membership.
func (a *addressBook) prune(members memberList) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.announced, func(id string, _ announcement) bool { return !members.contains(id) })
}

// addressOf returns the address at which a member is reached.
func (n *Node) addressOf(s raft.Server) string {
	if n.isSelf(s.ID) {
		return n.cfg.Address
	}
	if announced := n.addresses.get(s); announced != "" {
		return announced
	}
	return string(s.Address)
}

// addressProvider makes raft's transport dial "id@address" instead of a plain address. gate.Dial sends the
// ID to the peer, which refuses a connection that is meant for another node.
type addressProvider struct {
	node *Node
}

// ServerAddr implements raft.ServerAddressProvider.
func (p addressProvider) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if p.node.isSelf(id) {
		return dialTarget(string(id), p.node.cfg.Address), nil
	}
	if address := p.node.members().address(string(id)); address != "" {
		return dialTarget(string(id), p.node.addressOf(raft.Server{ID: id, Address: raft.ServerAddress(address)})), nil
	}
	return "", fmt.Errorf("node %s is not a member", id)
}

func dialTarget(id, address string) raft.ServerAddress { return raft.ServerAddress(id + "@" + address) }

// splitDialTarget splits "id@address" into the node ID and the address. Raft passes a plain address for a node that
// is no longer a member.
func splitDialTarget(to raft.ServerAddress) (id string, address raft.ServerAddress) {
	if i := strings.LastIndexByte(string(to), '@'); i >= 0 {
		return string(to[:i]), to[i+1:]
	}
	return "", to
}
