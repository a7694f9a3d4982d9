// Package vpcserver manages the programs on this host that act as servers in a VPC (`postern vpc exec
// --name`). Each server has a record, a network interface, and an A record in a private hosted zone, which
// are written and deleted in one transaction. A server at an EC2 instance uses the instance's interface, and needs no name.
//
// A server is a lease, which its command renews by calling KeepServer repeatedly. The leader tracks the
// renewals in memory, without writing to the log, and removes the servers whose lease has run out (Expire).
// A new leader has seen no renewals, so it counts from its own election.
//
// Servers is safe for concurrent use. It implements the operations of package admin that need more than one
// service: ec2 creates the interface, and route53 creates the name.
package vpcserver
