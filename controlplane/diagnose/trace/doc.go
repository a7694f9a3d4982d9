// Package trace follows one request hop by hop, and says whether it arrives. It is behind `postern vpc why`,
// `postern check`, the console's map and the sweep. A trace writes nothing, and calls no backend.
//
// A trace asks the code that decides real traffic: DNS servers explain the name, package reach evaluates the network,
// and each edge makes a dry run of the request. Where a request can go several ways, the trace branches into paths.
// The files follow the request:
//
//	client, target              who calls what
//	name, resolver              the lookup
//	network, outside            routes, network ACLs and security groups
//	balancer, forward           listeners, rules and targets
//	request, edges              the steps at an edge
//	integration, link, handler  the backend
//	fault, outage               injected faults
//	verdict, doubt              the conclusion, and why AWS could differ
//	survey                      the resources on which the request depends
//
// The detail of a hop is for people. If a program needs a fact, state it in the hop's reason or in another field. A hop
// that the caller may not see is rebuilt from its kind and its result, so a new field is hidden by default.
package trace
