// Package reach determines whether a client can reach an address, and if not, which hop blocks it. It derives the facts
// about VPCs and transit gateways from a View, lets package topology decide, and follows load balancers and VPC links to
// their sockets. It is pure: the result depends only on the View.
package reach
