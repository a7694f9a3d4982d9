// Package fault represents the faults that users and tests inject into a cluster.
//
// A Fault is written in plain words, such as "link leader followers delay 100ms 20ms". Parse reads that
// text, String writes it, and Resolve replaces roles with names. Commands, tests and experiments share this
// syntax.
//
// A Set holds the faults in force in one process, each as a lease that expires by itself. Network consults
// the Set, as does the code that writes files, reads clocks or sends snapshots. A nil *Set has no faults.
// The Set also counts each fault's hits, which are the operations that the fault has affected.
// Everything here is safe for concurrent use.
//
// The package knows neither the members of the cluster nor how to kill a process; package deploy/processes
// does.
package fault
