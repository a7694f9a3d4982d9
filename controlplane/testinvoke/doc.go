// Package testinvoke makes the outgoing calls of TestInvokeMethod and TestInvokeAuthorizer. The node that
// received the request makes the calls, using the same code, limits and timeouts as an edge.
//
// The author of an API chooses the URL of a backend. A node can reach addresses that edges and clients
// cannot, such as its own ports, so a Network refuses backends on the node itself. The URLs of functions
// and token issuers are cluster settings, and are called without this restriction.
package testinvoke
