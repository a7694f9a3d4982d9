// Package service contains the code that the control plane's services share: getting a View (an immutable
// snapshot of the state) for a read, committing writes, identifying the caller, client tokens and audit
// events. Each AWS service, and Postern's own admin service, is a subpackage that owns all rules of its
// API.
//
// Writes use optimistic concurrency. An operation checks the request against a View and chooses IDs and
// timestamps. It returns its response together with one transaction (Txn), whose guards require the records
// that it read to be unchanged. Change commits both (see DESIGN.md).
//
// An API, a VPC or a zone consists of a root record and its child records. Every write to a child also
// guards and rewrites the root record. Of two writes to one API that are based on the same View, only one
// can therefore commit.
//
// Everything is safe for concurrent use, and nothing starts goroutines. Services access the cluster only
// through the Cluster interface, and evaluate policies only with dataplane/policy. Wire formats, status
// codes and the forwarding of writes to the leader belong to the packages awshttp, apierr and rpc.
// controlplane/api/constraint checks the constraints that a .proto file declares (required, values,
// pattern) before a handler is called.
package service
