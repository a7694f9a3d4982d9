// Package topology decides whether a TCP connection gets through the simulated network. It is the only implementation
// of routes, network ACLs and security groups.
//
// The package is pure. It reads facts about single VPCs and transit gateways, which package model/reach derives from
// the state. Edges receive these facts and evaluate them for each connection. The control plane evaluates the same
// facts for `postern vpc why`, for servers, and for the paths of load balancers and VPC links.
//
// A decision reads only the VPCs at both ends and the gateway between them, so its cost does not depend on the size of
// the network.
package topology
