// Package balancer serves the load balancers in an edge's configuration: it accepts connections on their
// listeners, checks the health of their targets, and forwards traffic over real sockets.
//
// The edge's table decides which clients may connect, and a balancer's resource says for each target whether a
// connection can reach it. Both follow package topology. This package only enforces those results,
// and needs no contact with the control plane to keep serving.
//
// Each edge checks targets for itself. Edges that share an address also share its connections.
//
// A Server is safe for concurrent use, and its Run method can be called once.
package balancer
