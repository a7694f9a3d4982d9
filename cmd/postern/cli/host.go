package cli

import (
	"fmt"
	"net"
	"net/netip"
)

// CheckHost validates --host, --listen-api and --listen-proxy for a cluster that does not authenticate
// callers. Only --host may expose such a cluster beyond loopback.
func CheckHost(host, api, proxy string) error {
	if _, err := netip.ParseAddr(host); err != nil && host != "" {
		return fmt.Errorf("--host %s: must be an IP address of this machine, such as 0.0.0.0 for all of them", host)
	}
	for _, flag := range [][2]string{{"--listen-api", api}, {"--listen-proxy", proxy}} {
		at, _, err := net.SplitHostPort(flag[1])
		if err != nil || Opens(host) {
			continue
		}
		if a, err := netip.ParseAddr(at); at == "" || err == nil && !a.Unmap().IsLoopback() {
			return fmt.Errorf("%s %s: must be on loopback, unless --host opens the cluster to everyone who reaches it", flag[0], flag[1])
		}
	}
	return nil
}

// Opens reports whether host, the value of --host, is a non-loopback IP address, which other machines and
// containers can reach.
func Opens(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && !a.Unmap().IsLoopback()
}
