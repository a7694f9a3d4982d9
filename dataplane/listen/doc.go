// Package listen accepts the connections of an edge, on the network interfaces of the VPC endpoints in the
// current table and on the public side. It terminates TLS, maintains the serving certificate, and shuts
// down without losing a request.
//
// Package vpce determines where a connection came from before its first byte is read; a handler gets that
// information from ArrivalOf. The handler decides how to respond.
//
// A Server is safe for concurrent use, and its Run method can be called once. The same is true of a Keeper,
// which obtains and renews the serving certificate.
package listen
