// Package loadbalancer holds what the control plane and the edges both know about load balancers: their
// names and attributes, how listener rules match a request, and which balancer a VPC link leads to. That is
// either a simulated balancer, or a server whose address a setting supplies.
package loadbalancer

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/aws/wildcard"
)

// Address is where a load balancer accepts connections. It can also be the address of an ordinary server
// that stands in for a load balancer.
type Address struct {
	Host string
	// Port is 0 if the port of the integration's URI is used.
	Port uint16
}

// Balancers finds the addresses of load balancers.
type Balancers struct {
	// list contains the configured addresses, with the most specific load balancer pattern first.
	list []entry
}

type entry struct {
	// balancer is a load balancer's name or ARN, or a wildcard pattern for either.
	balancer string
	at       []Address
}

// maxAddresses limits the addresses of a load balancer. On AWS there is one per availability zone.
const maxAddresses = 20

// Parse parses the addresses for the load balancers that match balancer, which is a name, an ARN or a
// pattern. to is a comma-separated list of HOST:PORT or HOST.
func Parse(balancer, to string) ([]Address, error) {
	if !wildcard.Valid(balancer) {
		return nil, fmt.Errorf("load balancer %q: expected a name, an ARN, or a pattern with * and ?", balancer)
	}
	var all []Address
	for text := range strings.SplitSeq(to, ",") {
		a, ok := parseAddress(strings.TrimSpace(text))
		if !ok {
			return nil, fmt.Errorf("address of load balancer %s: expected HOST:PORT, not %q", balancer, text)
		}
		all = append(all, a)
	}
	if len(all) > maxAddresses {
		return nil, fmt.Errorf("load balancer %s: at most %d addresses are allowed", balancer, maxAddresses)
	}
	return all, nil
}

func parseAddress(text string) (Address, bool) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host, port = strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"), "0"
	} else if port == "0" {
		return Address{}, false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || host == "" || strings.ContainsAny(host, " \t\r\n/@?#[]%") {
		return Address{}, false
	}
	if strings.Contains(host, ":") && net.ParseIP(host) == nil {
		return Address{}, false
	}
	return Address{Host: host, Port: uint16(n)}, true
}

// Compile parses the configured addresses and skips invalid entries. The control plane rejects such
// entries, so they occur only if it runs a different release.
func Compile(addresses map[string]string) *Balancers {
	b := &Balancers{}
	for _, balancer := range slices.Sorted(maps.Keys(addresses)) {
		if at, err := Parse(balancer, addresses[balancer]); err == nil {
			b.list = append(b.list, entry{balancer, at})
		}
	}
	wildcard.Sort(b.list, func(e entry) string { return e.balancer })
	return b
}

// Find returns the addresses of a load balancer, by its ARN, nil if none are known. Exact
// names win over patterns, longer patterns over shorter ones.
func (b *Balancers) Find(arn string) []Address {
	for _, e := range b.list {
		if wildcard.Match(e.balancer, arn, nameOf(arn)) {
			return e.at
		}
	}
	return nil
}

// Of returns the addresses of a VPC link, given the ARNs of its targets. The error names whatever is
// missing.
func (b *Balancers) Of(link string, targets []string) ([]Address, error) {
	if len(targets) == 0 {
		return nil, fmt.Errorf("there is no VPC link %q in the API's account and region", link)
	}
	var all []Address
	for _, arn := range targets {
		all = append(all, b.Find(arn)...)
	}
	if len(all) == 0 {
		name := nameOf(targets[0])
		return nil, fmt.Errorf("the account has no load balancer %s, and no address is set for the load balancer %s of VPC link %s: "+
			"use a load balancer of the API's account and region, run postern api balancer set %s HOST:PORT, "+
			"or start with --load-balancer %s=HOST:PORT", targets[0], name, link, name, name)
	}
	return all, nil
}

// nameOf returns the name in arn:aws:elasticloadbalancing:REGION:ACCOUNT:loadbalancer/net/NAME/ID.
func nameOf(arn string) string {
	if parts := strings.Split(arn, "/"); len(parts) == 4 {
		return parts[2]
	}
	return arn
}
