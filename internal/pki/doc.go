// Package pki is the cluster's own certificate authority and everything that depends on it: the
// certificates by which roles identify each other, the mutual TLS configurations built from them, the
// serving certificates of edges, and the signatures of snapshots. It also manages the keys that encrypt
// secrets in the replicated state and the caches of roles on disk.
//
// A role certificate names its holder by a URI, spiffe://postern/ROLE/ID. A peer is identified by this name
// and the chain to the CA alone, never by its address, so certificates stay valid when a role moves to
// another machine.
//
// CA, Identity, Verifier and Keyring are safe for concurrent use. Identity.Run picks up renewed files,
// which apply from the next handshake on; existing connections continue.
//
// This package only identifies the peer (RoleOf). Servers decide what a role may do.
package pki
