package calls

import (
	"strings"

	"github.com/posternhq/postern/chaos/history"
)

// resolverSuffix turns the name of a DNS server into the name of its public resolver.
const resolverSuffix = "-resolver"

// DNSPlaceOf returns the name server or resolver that the load has queried, such as dns1-ns2 or dns1-resolver.
func DNSPlaceOf(l history.Line) string {
	if l.Kind == history.Lookup {
		return l.Target
	}
	return l.Target + resolverSuffix
}

// ServerOfResolver returns the DNS server whose public resolver a place is. The server's name stands for that resolver.
func ServerOfResolver(place string) (server string, isResolver bool) {
	return strings.CutSuffix(place, resolverSuffix)
}

// NamesOfDNSPlace returns the names by which probes select a name server or resolver. A short name, such as ns2, selects
// that place in every DNS server.
func NamesOfDNSPlace(place string) []string {
	_, short, _ := strings.Cut(place, "-")
	if server, isResolver := ServerOfResolver(place); isResolver {
		return []string{place, short, server}
	}
	return []string{place, short}
}
