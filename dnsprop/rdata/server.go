package rdata

import "fmt"

const (
	// NameServers is the number of authorities in the NS set of a zone.
	NameServers = 4
	// Hostmaster is the mailbox in the SOA records.
	Hostmaster = "hostmaster.dns.postern.internal."
)

// NameServer returns the host name of authoritative server i, counted from 0, such as
// ns1.dns.postern.internal. The name lies outside the zones that Postern serves, so that those zones
// contain only names that were committed as changes.
func NameServer(i int) string { return nameServers[i] }

var nameServers = func() (names [NameServers]string) {
	for i := range names {
		names[i] = fmt.Sprintf("ns%d.dns.postern.internal.", i+1)
	}
	return names
}()
