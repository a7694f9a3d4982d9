// Package flow records what clients, functions and servers use, and silences their connections during outages.
//
// Whoever carries a connection or a lookup registers it with a Reporter, which sends the changes to a node. Each node
// merges the reports in a Record. Both store each distinct flow once, in bounded memory, and are safe for concurrent use.
//
// Package topology decides which outages affect a connection. Edges and servers apply that decision to the connections
// that they accept. A Reporter applies it to the rest, such as those that leave the simulation.
package flow
