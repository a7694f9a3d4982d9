// Package vpcserver makes a program of this host a server in a VPC. It keeps the
// server's record in the control plane, accepts connections at the address that stands
// for the VPC's on this host, and passes them on to the program, which listens where it
// always does.
//
// A port of the server is accepted at another port of its address: a program that
// listens on all addresses of this host, as most do, occupies its port at the server's
// address, too. Clients learn the port from the record.
//
// Security groups are applied here. The source of a connection is its address, never
// its content. A client that no group admits gets no answer, and Config.Tell says so.
//
// A Server is for one program. New starts nothing; Start registers the server, and Run
// serves until its context ends, then removes it.
package vpcserver
