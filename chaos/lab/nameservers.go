package lab

import (
	"github.com/posternhq/postern/dnsprop"
)

// nameServersFrom returns the addresses of a process's name servers. The first port is 0 if the process has none.
func nameServersFrom(firstPort int) []string {
	if firstPort == 0 {
		return nil
	}
	addresses := dnsprop.LoopbackAuthorities(firstPort)
	return addresses[:]
}
