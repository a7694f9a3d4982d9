// Package reach answers whether a client in a VPC reaches an address, and which hop says
// no: the routes of both sides, the peering connection between them, security groups and
// network ACLs. It is pure: the answer depends on a View alone.
package reach
