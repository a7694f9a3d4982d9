// Package reach determines whether a client in a VPC can reach an address, and if not, which hop blocks it.
// It considers the routes of both sides, the peering connection or transit gateway between them, security
// groups and network ACLs. It is pure: the result depends only on a View.
package reach
