// Package service provides what the services of the control plane share: the View for a read, guarded
// writes, the caller, client tokens and the audit event of each write. Each AWS service, and Postern's own
// admin service, is a subpackage that owns all rules of its API.
//
// An operation that changes the state decides on a View. It checks the request, chooses IDs and timestamps,
// and returns its response together with one Txn of records, guarded by the records that it read. Change
// commits both (see DESIGN.md).
//
// Guards on the modify index of a root record keep an API, a VPC or a zone consistent. Every write below
// the root also rewrites the root record, so two writers of one root cannot both commit decisions made on
// the same View.
//
// Everything is safe for concurrent use, and nothing starts goroutines. Services access the cluster only
// through the Cluster interface, and evaluate policies only with dataplane/policy. Wire formats, status
// codes and the forwarding of writes to the leader belong to the packages awshttp, apierr and rpc.
// controlplane/api/constraint checks the constraints that a .proto file declares (required, values,
// pattern) before a handler is called.
package service
