// Package compile turns the resources of an edge snapshot into a Table, which an edge uses to authorize and
// route requests.
//
// A Table is immutable. Compile builds the next Table from the previous one and the changed resources. It
// recompiles only the changed resources and shares the rest, so the cost of a change does not depend on the
// number of APIs. A resource that does not compile is reported with the reason and keeps its last valid
// form; the other resources are updated.
//
// The package defines what the resources mean, with one entry in kinds for each kind of resource. Other
// packages define how resources arrive (receive), what a policy means (policy), how a path is matched
// (route), and how an integration transforms a request (mapping). Nothing here uses sockets, net/http or
// gRPC.
package compile
