// Package integration executes the integration of a method: it responds by itself (MOCK), or sends the
// request to an HTTP backend and returns its response.
//
// Package mapping determines the content of the request and the response. This package adds the networking:
// connections, timeouts, streamed responses, retries, and local programs that act as servers in a VPC.
//
// A Pool holds the connections to all backends and is safe for concurrent use. A Call belongs to one
// request.
//
// Package edge authorizes requests before it calls Serve, and it writes the responses for failures, which
// Serve reports as a Fault.
package integration
