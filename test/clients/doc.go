// Package clients runs real, unmodified programs as clients in a VPC and checks the responses that they get from a
// private API.
//
// The package defines the list of programs and the users that run them. The postern command decides how a program's
// connections reach the VPC.
package clients
