// Package zone holds the contents of the DNS zones. For each record set it keeps
// all changes, and derives from them what each authority shows at an instant of
// the DNS clock.
//
// There are two kinds of zones: Postern's own public zones, which hold only
// addresses, and the hosted zones of users, public and private, with the rules
// of a full name server. Private zones have the same authorities and schedules
// as public ones. The resolvers are responsible for restricting them to their
// VPCs.
//
// A Set, its Zones and their Changes are immutable. Any number of goroutines can
// read them without locks, and a query that loads a Set once is answered from
// one version. An Edit belongs to one goroutine. The cost of the next Set
// depends on what changed, not on the size of the zones.
//
// Records with a routing policy form one record set, a group, which changes as a
// whole. A lookup chooses among its members by their health at that name server.
// The only state that a lookup modifies is a group's atomic count of draws.
//
// Instants are Unix nanoseconds of the DNS clock, because each lookup compares
// several. The package knows neither messages nor caches nor sockets. Package
// dnsprop/propagation decides when a change becomes visible.
package zone
