package chaos

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"

	clients "github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/dnsprop/propagation"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// layout contains the flags that describe a temporary or simulated cluster. A flag that is not given
// has its zero value.
type layout struct {
	Nodes      *int     `help:"Control-plane nodes of the temporary or simulated cluster. The default is 3." placeholder:"N"`
	Edges      *int     `help:"Edges of that cluster. The default is 2." placeholder:"N"`
	DNSProfile string   `name:"dns-profile" help:"How fast DNS changes propagate in that cluster: instant, fast, aws or hostile. By default they take 100 ms, and answers have a TTL of 2 s." placeholder:"NAME"`
	DNSSpeed   *float64 `name:"dns-speed" help:"Speed of that cluster's DNS clock: 60 runs a minute in a second. The default is 1." placeholder:"N"`
}

// size returns the numbers of nodes and edges.
func (l *layout) size() (nodes, edges int) {
	return *cmp.Or(l.Nodes, new(3)), *cmp.Or(l.Edges, new(2))
}

// checkLayout returns an error if a flag is out of range.
func (l *layout) checkLayout() error {
	nodes, edges := l.size()
	switch {
	case nodes < 1 || nodes > 7:
		return fmt.Errorf("--nodes %d: must be 1 to 7", nodes)
	case edges < 1 || edges > 200:
		return fmt.Errorf("--edges %d: must be 1 to 200", edges)
	case l.DNSSpeed != nil && !(*l.DNSSpeed >= 1 && *l.DNSSpeed <= 3600):
		return fmt.Errorf("--dns-speed %g: must be 1 to 3600", *l.DNSSpeed)
	}
	if l.DNSProfile != "" {
		if _, err := propagation.Resolve(l.DNSProfile, nil); err != nil {
			return errors.New("--dns-profile: " + err.Error())
		}
	}
	return nil
}

// settings returns the cluster's settings.
func (l *layout) settings() *adminv1.Settings {
	s := clients.Settings()
	if l.DNSProfile != "" {
		s = &adminv1.Settings{DnsProfile: &l.DNSProfile}
	}
	s.DnsSpeed = l.DNSSpeed
	return s
}

// layoutFlags returns the flags that differ from the defaults.
func (l *layout) layoutFlags() (f flags) {
	nodes, edges := l.size()
	if nodes != 3 {
		f = append(f, "--nodes", strconv.Itoa(nodes))
	}
	if edges != 2 {
		f = append(f, "--edges", strconv.Itoa(edges))
	}
	if l.DNSProfile != "" {
		f = append(f, "--dns-profile", l.DNSProfile)
	}
	if l.DNSSpeed != nil {
		f = append(f, "--dns-speed", fmt.Sprint(*l.DNSSpeed))
	}
	return f
}
