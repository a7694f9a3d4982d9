// Package hopkind names the hops of a trace that are not checks of the network. Edges report their steps under these
// names, and the console recognizes hops by them. Packages topology and reach name the hops of the network.
//
// The names appear in the output of `postern vpc why`, so they must not change.
package hopkind

// These hops precede and follow the request's way through an edge.
const (
	Name = "name"
	Port = "port"
	TLS  = "TLS"
	// RealNetwork stands for the machines and the network of a cluster with real addresses. It is never checked.
	RealNetwork = "real network"
	// Edge stops a request that no edge would accept, or for which the edge has no usable configuration.
	Edge = "edge"
	// Fault is an injected fault of an edge or a DNS server, or of its connections.
	Fault = "fault"
	// Server is a program that receives the request.
	Server = "server"
	// Permission is the authorization of a call to another AWS service.
	Permission = "permission"
	// OtherPaths stands for the paths that a trace has left out, because there are too many.
	OtherPaths = "other paths"
)

// These hops are the steps of a request at an edge, in order.
const (
	Outage      = "outage"
	Size        = "size"
	Version     = "version"
	API         = "API"
	Stage       = "stage"
	Method      = "method"
	Caller      = "caller"
	Policies    = "policies"
	Authorizer  = "authorizer"
	APIKey      = "API key"
	Throttle    = "throttle"
	Validator   = "validator"
	Cache       = "cache"
	Integration = "integration"
	// Response is the mapping of the backend's response to the client's response.
	Response = "response"
)
