// Package delivery defines the form in which verified snapshots pass from the control-plane stream to their
// consumers, the edges and DNS servers.
package delivery

import "crypto/sha256"

// Update advances the installed state to the version Index.
type Update struct {
	Index uint64
	// Full means that Changed is complete: all other resources are removed.
	Full    bool
	Changed []Resource
	Removed []string
	// Rewind means that the process moves to a restored cluster, whose versions may overlap the earlier ones. Such an
	// update has Index 0 and no changes. The resources stay in effect until the next update, which is full, but
	// nothing may count as having a version of the new cluster.
	Rewind bool
}

// Resource is one named part of a snapshot.
type Resource struct {
	Name string
	// Hash is the SHA-256 hash of Body.
	Hash [sha256.Size]byte
	Body []byte
}

// Rejection names a resource whose latest version could not be applied. Its last valid version stays in
// effect.
type Rejection struct {
	Resource, Reason string
	// Since is the oldest snapshot version from which the resource may have been out of date, or 0 if that
	// is not specified.
	Since uint64
}
