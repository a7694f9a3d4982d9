// Package auth decides who may call what in the control plane. It knows the processes of
// the cluster by their certificates, and all other callers by signatures, which it
// verifies against stored access keys. It evaluates the caller's own policies for the
// actions and resources of each operation.
//
// It defines the actions and resources of every operation, and words refusals as
// AWS does. controlplane/model/identity finds the owner of an access key and the policies
// that apply, in one View for the whole call. internal/aws/sigv4 verifies signatures,
// and dataplane/policy evaluates policies.
//
// A call passes Tap when its headers arrive, Unary or Stream when it comes over the network, and
// Authorize before its service, wherever it comes from. The gateway calls Authenticate for HTTP.
// A call is checked on the node where it arrives. Calls that a
// node forwards to the leader are not checked again. A Guard is safe for concurrent
// use.
package auth
