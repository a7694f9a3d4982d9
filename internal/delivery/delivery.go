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
}

// Resource is one named part of a snapshot.
type Resource struct {
	Name string
	Hash [sha256.Size]byte // of Body
	Body []byte
}

// Rejection names a resource whose newest form could not be used. Its last valid form stays in
// effect.
type Rejection struct {
	Resource, Reason string
	// Since is the oldest version that may contain a form that is not in effect, or 0 if the rejection does
	// not specify one.
	Since uint64
}
