// Package lineage decides which cluster an edge or a DNS server may follow. Clusters that share their keys trust each
// other's certificates and signatures, so only their identities tell them apart. Nodes and their clients use the same
// rule, and each side applies it.
package lineage

import (
	"fmt"
	"time"

	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Relation is the relation of a node's cluster to the cluster that a client follows.
type Relation int

const (
	// Unknown means that the client or the node has no identity, for example because it runs an older release.
	Unknown Relation = iota
	// Same means that the node belongs to the client's cluster.
	Same
	// Later means that the node's cluster was restored later, so the client moves to that cluster.
	Later
	// Earlier means that the client's cluster was restored later.
	Earlier
	// Unrelated means that the clusters differ, and that neither was restored later than the other.
	Unrelated
)

// Compare returns the relation of the cluster that a node offers to the cluster that a client follows.
func Compare(followed *syncv1.Cluster, offer *syncv1.ClusterOffer) Relation {
	offered := offer.GetCluster()
	switch {
	case followed.GetId() == "" || offered.GetId() == "":
		return Unknown
	case followed.GetId() == offered.GetId():
		return Same
	case offered.GetRestoredUnixNano() > followed.GetRestoredUnixNano():
		return Later
	case offered.GetRestoredUnixNano() < followed.GetRestoredUnixNano():
		return Earlier
	case !IsRestored(followed) && offer.GetListsClient():
		// A cluster gets a second ID if its directories are rolled back to an older release and upgraded again.
		return Same
	}
	return Unrelated
}

// IsForeign reports whether the client must not follow the node.
func (r Relation) IsForeign() bool { return r == Earlier || r == Unrelated }

// IsRestored reports whether a cluster was started from a backup.
func IsRestored(c *syncv1.Cluster) bool { return c.GetRestoredUnixNano() != 0 }

// Describe names a cluster for an operator.
func Describe(c *syncv1.Cluster) string {
	switch {
	case c.GetId() == "":
		return "a cluster without an ID"
	case IsRestored(c):
		return fmt.Sprintf("cluster %s (restored %s)", c.GetId(), time.Unix(0, c.GetRestoredUnixNano()).UTC().Format(time.RFC3339))
	}
	return "cluster " + c.GetId()
}
