package demo

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/display/progress"
)

// watchPatience is how long the demo waits for a DNS name to propagate. At the demo's clock speed, it
// exceeds the DNS profile's slowest change plus the longest negative TTL.
const watchPatience = 3 * time.Minute

// watch displays the propagation of a DNS name's creation or, if present is false, of its removal. It draws
// a progress bar for each authoritative name server and for the public resolver, until all of them show the
// change.
func (s *story) watch(what, subject, name string, present bool) error {
	ctx, cancel := context.WithTimeout(s.ctx, watchPatience)
	defer cancel()
	// A change that is complete at the first look may have been complete for a while.
	when := "within "
	live := cli.IsTerminal(s.g.Stdout) && s.g.Output == "text"
	lines := 0
	tick := time.NewTicker(150 * time.Millisecond)
	defer tick.Stop()
	for {
		change, err := s.newestChange(ctx, subject, name)
		if err != nil {
			return err
		}
		// Query the resolver only once all authoritative name servers have the change. An earlier query
		// would make the resolver cache NXDOMAIN for its whole negative TTL, as on AWS.
		all := change.GetStatus() == "INSYNC"
		resolved := false
		if all {
			resolved = s.resolves(ctx, name) == present
		}
		if live {
			if lines > 0 {
				cli.Fprintf(s.g.Stdout, "\033[%dA", lines)
			}
			lines = s.drawBars(change, resolved)
		}
		if all && resolved {
			verb := "can be resolved everywhere"
			if !present {
				verb = "is gone everywhere"
			}
			if live {
				// The result replaces the bars.
				cli.Fprintf(s.g.Stdout, "\033[%dA\033[J", lines)
			}
			took := time.Since(time.Unix(0, change.GetSubmittedAtUnixNano()))
			s.checkShowing(what+" "+verb, "INSYNC", change.GetStatus(), when+s.onBothClocks(took))
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s (%s) did not settle: change %s is %s", what, name, change.GetId(), change.GetStatus())
		case <-tick.C:
			when = "after "
		}
	}
}

// onDNSClock formats a real duration as the time that passes on the DNS clock.
func (s *story) onDNSClock(d time.Duration) string {
	return progress.For(time.Duration(float64(d)*s.dnsSpeed)) + " on the DNS clock"
}

func (s *story) onBothClocks(d time.Duration) string {
	return s.onDNSClock(d) + " (" + progress.For(d) + " in real time)"
}

// newestChange returns the newest change that concerns the name.
func (s *story) newestChange(ctx context.Context, subject, name string) (*adminv1.DnsChangeStatus, error) {
	answer, err := s.admin.ListDnsChanges(ctx, &adminv1.ListDnsChangesRequest{Subject: subject})
	if err != nil {
		return nil, err
	}
	var newest *adminv1.DnsChangeStatus
	for _, change := range answer.GetChanges() {
		for _, n := range change.GetNames() {
			if strings.TrimSuffix(n, ".") == name {
				newest = change
			}
		}
	}
	if newest == nil {
		return nil, fmt.Errorf("no change of %s is known", name)
	}
	return newest, nil
}

func (s *story) drawBars(change *adminv1.DnsChangeStatus, resolved bool) int {
	const width = 30
	submitted := time.Unix(0, change.GetSubmittedAtUnixNano())
	lines := 0
	draw := func(place string, filled int, state string) {
		cli.Fprintf(s.g.Stdout, "\033[K     %-9s %s %s\n", place, cli.Bar(filled, width, width), state)
		lines++
	}
	for _, i := range change.GetInstants() {
		due := time.Unix(0, i.GetWallUnixNano())
		switch {
		case i.GetVisible():
			draw(i.GetPlace(), width, "visible")
		case i.GetLost():
			draw(i.GetPlace(), 0, "lost")
		case i.GetWallUnixNano() == 0:
			draw(i.GetPlace(), 0, "frozen")
		default:
			total := due.Sub(submitted)
			filled := 0
			if total > 0 {
				filled = int(int64(width) * int64(time.Since(submitted)) / int64(total))
			}
			draw(i.GetPlace(), max(0, filled), "in "+s.onDNSClock(time.Until(due)))
		}
	}
	if resolved {
		draw("resolver", width, "answers")
	} else {
		draw("resolver", 0, "waiting")
	}
	return lines
}

// resolves reports whether the public resolver returns addresses for a name.
func (s *story) resolves(ctx context.Context, name string) bool {
	resolver := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, s.addr.DNS)
	}}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	addresses, err := resolver.LookupHost(ctx, name+".")
	return err == nil && len(addresses) > 0
}
