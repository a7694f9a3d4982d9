// Package vpcclient gives unmodified programs on this host access to a VPC. It is a proxy that speaks
// SOCKS5 and HTTP CONNECT on one port. The proxy user name selects the program's network location, such as
// a VPC. Names are resolved by that location's DNS resolver, and connections originate from an address in
// that location. So curl, SDKs and browsers can use the same URLs as on AWS.
//
// The proxy implements the two protocols, name resolution and dialing. Config.Resolve maps a location to
// its addresses. The called servers decide which clients they accept.
//
// New starts nothing; Run serves until its context ends. Clients learn the reason of a failure from the
// SOCKS reply code or the body of the HTTP response. Few programs show either, so Config.Failed passes the
// reason on as well.
package vpcclient
