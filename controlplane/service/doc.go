// Package service provides what the services of the control plane have in common:
// the View of a read, guarded writes, the caller, client tokens and the audit event
// of each write. Each AWS service, and Postern's own, is a package below, which
// owns every rule of its API. An operation that changes something decides on a View:
// it checks the request, chooses ids and times, and returns one Txn of records,
// guarded by what it read, with the answer. Change commits both (see DESIGN.md).
//
// Guards on the modify index of a root record keep an API, a VPC or a zone
// consistent. Every write below the root also puts the root record. Two writers of
// one root therefore can't both commit what they decided on the same View.
//
// Everything is safe for concurrent use, and nothing starts goroutines. Services
// access the cluster only through the Cluster interface, and evaluate policies only
// with dataplane/policy. Wire formats, status codes and the forwarding of writes to
// the leader belong to other packages (gateway, apierr, rpc).
// controlplane/api/constraint checks the constraints that a .proto file states
// (required, values, pattern) before a handler is called.
package service
