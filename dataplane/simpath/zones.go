package simpath

import (
	"bufio"
	"io"
	"strings"
)

// zonesMark begins an announcement of zones. Neither HTTP nor TLS begins with this byte.
const zonesMark = "\x00"

// AnnounceZones begins a VPC link's connection with the degraded zones that its requests have met, so that the load
// balancer does not apply them again. A header cannot carry them, because a network load balancer does not parse
// requests. AnnounceZones sends nothing if there are no zones.
func AnnounceZones(conn io.Writer, zones []string) {
	if len(zones) > 0 {
		// If the connection is broken, sending the request reports that.
		_, _ = io.WriteString(conn, zonesMark+strings.Join(zones, " ")+"\n")
	}
}

// ReadZones consumes the announcement at the start of a VPC link's connection, if there is one.
func ReadZones(in *bufio.Reader) ([]string, error) {
	first, err := in.Peek(len(zonesMark))
	if err != nil || string(first) != zonesMark {
		return nil, err
	}
	line, err := in.ReadSlice('\n')
	if err != nil {
		return nil, err
	}
	return strings.Fields(string(line[len(zonesMark):])), nil
}
