// Package message converts the bytes of a DNS query to the bytes of its response. It implements the
// protocol rules that apply to every query (RFC 1035, 6891, 8482, 8914). A Responder decides the answer.
//
// A Handler is safe for concurrent use. It never panics, whatever the packet contains or the Responder
// does. It returns a well-formed message within the client's limit, or nothing.
//
// The DNS library parses and packs the messages.
//
// The package knows neither zones nor caches nor sockets.
package message
