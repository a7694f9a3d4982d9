// Package fault contains the commands that inject faults. They are clients of the supervisor of `postern
// cluster` or, for the faults that every cluster supports, of the control plane.
package fault

// Commands are the commands `postern fault …`.
type Commands struct {
	Add   addCmd   `cmd:"" help:"Inject a fault until Ctrl-C, for a given time, or while a program runs."`
	List  listCmd  `cmd:"" default:"withargs" help:"List the active faults and their hits."`
	Clear clearCmd `cmd:"" help:"Clear faults, and confirm that they are gone."`
}

// Help is shown by `postern fault --help`.
func (Commands) Help() string {
	return `Injects outages of APIs, zones, regions and your resources, and faults of name servers, into any cluster.
Faults of links, disks, processes, clocks, snapshots and certificates need ` + "`postern cluster up`" + `. On such a cluster,
a fault ends when the command that holds it exits or is killed.

Examples:
  postern fault add api orders status 503 first 2
  postern fault add dns ns3 lag 5m
  postern fault add link leader followers delay 100ms 20ms
  postern fault list
  postern fault clear`
}
