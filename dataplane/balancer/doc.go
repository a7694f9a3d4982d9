// Package balancer serves the load balancers in an edge's configuration: it accepts connections on their
// listeners, checks the health of their targets, and forwards traffic over real sockets.
//
// The control plane has already evaluated routes, network ACLs and security groups. A balancer's resource
// lists the clients that may connect, and says for each target whether a connection can reach it. This
// package only enforces those results, and needs no contact with the control plane to keep serving.
//
// Each edge checks targets for itself. Edges that share an address also share its connections.
//
// A Server is safe for concurrent use, and its Run method can be called once.
package balancer
