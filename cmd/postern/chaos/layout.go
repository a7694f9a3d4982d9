package chaos

import (
	"errors"
	"fmt"
	"strconv"

	clients "github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/dnsprop/propagation"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// layout contains the flags that describe a temporary or simulated cluster.
type layout struct {
	Nodes      int      `default:"3" help:"Control-plane nodes of the temporary or simulated cluster." placeholder:"N"`
	Edges      int      `default:"2" help:"Edges of that cluster." placeholder:"N"`
	DNSProfile string   `name:"dns-profile" help:"How fast DNS changes propagate in that cluster: instant, fast, aws or hostile. By default they take 100 ms, and answers have a TTL of 2 s." placeholder:"NAME"`
	DNSSpeed   *float64 `name:"dns-speed" help:"Speed of that cluster's DNS clock: 60 runs a minute in a second. The default is 1." placeholder:"N"`
}

// checkLayout returns an error if a flag is out of range.
func (l *layout) checkLayout() error {
	switch {
	case l.Nodes < 1 || l.Nodes > 7:
		return fmt.Errorf("--nodes %d: must be 1 to 7", l.Nodes)
	case l.Edges < 1 || l.Edges > 200:
		return fmt.Errorf("--edges %d: must be 1 to 200", l.Edges)
	case l.DNSSpeed != nil && !(*l.DNSSpeed >= 1 && *l.DNSSpeed <= 3600):
		return fmt.Errorf("--dns-speed %g: must be 1 to 3600", *l.DNSSpeed)
	}
	if l.DNSProfile != "" {
		if _, err := propagation.ResolveProfile(l.DNSProfile, nil); err != nil {
			return errors.New("--dns-profile: " + err.Error())
		}
	}
	return nil
}

// settings returns the cluster's settings.
func (l *layout) settings() *adminv1.Settings {
	s := clients.TemporaryClusterSettings()
	if l.DNSProfile != "" {
		s = &adminv1.Settings{DnsProfile: &l.DNSProfile}
	}
	s.DnsSpeed = l.DNSSpeed
	return s
}

// layoutFlags returns the flags that differ from the defaults.
func (l *layout) layoutFlags() (f flags) {
	if l.Nodes != 3 {
		f = append(f, "--nodes", strconv.Itoa(l.Nodes))
	}
	if l.Edges != 2 {
		f = append(f, "--edges", strconv.Itoa(l.Edges))
	}
	if l.DNSProfile != "" {
		f = append(f, "--dns-profile", l.DNSProfile)
	}
	if l.DNSSpeed != nil {
		f = append(f, "--dns-speed", fmt.Sprint(*l.DNSSpeed))
	}
	return f
}
