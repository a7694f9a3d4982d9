package staleness

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// dnsProgress asks the control plane which names the command has changed, and which DNS servers have yet to
// show the changes. The samples alone cannot tell a server that is late from a server that the change does
// not affect.
type dnsProgress struct {
	*Measurement
	log *commitLog
	// recorded holds the latest Progress line for each name.
	recorded map[string]history.Line
	// informed is true once the control plane has answered for every name.
	informed bool
}

// update records the progress of each name's changes. It returns an error as long as the control plane has
// never said which names changed.
func (d *dnsProgress) update(ctx context.Context) error {
	if len(d.log.dnsChanges) == 0 && len(d.log.truncated) == 0 {
		return nil
	}
	if d.recorded == nil {
		d.recorded = map[string]history.Line{}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, name := range d.Names {
		before, changed := d.recorded[name]
		if d.informed && (!changed || len(before.Members) == 0) {
			continue
		}
		response, err := d.Admin.FollowDnsChanges(ctx, &adminv1.FollowDnsChangesRequest{Subject: name, VisibleOnly: true})
		if err != nil && d.informed {
			// The cluster may have no leader now. The next update tries again.
			return nil
		}
		if err != nil {
			return fmt.Errorf("find out which DNS names the command changed: %w", err)
		}
		line := d.progressOf(name, response)
		if line.Version != 0 && (!changed || !slices.Equal(line.Members, before.Members)) {
			d.recorded[name] = line
			d.Record.AddEvent(line)
		}
	}
	d.informed = true
	return nil
}

// progressOf returns the Progress line for a name. Its Version is 0 if the command did not change the name.
func (d *dnsProgress) progressOf(name string, response *adminv1.FollowDnsChangesResponse) history.Line {
	line := history.Line{Kind: history.Progress, Key: name}
	ours := map[string]bool{}
	for _, change := range response.GetChanges() {
		version := d.log.dnsChanges[change.GetId()]
		if d.log.truncated[change.GetIndex()] {
			version = change.GetIndex()
		}
		if version == 0 {
			continue
		}
		ours[change.GetId()] = true
		if line.Version == 0 || version < line.Version {
			line.Version = version
		}
	}
	for _, server := range d.Servers {
		if !showsAllChanges(server.ID, ours, response.GetServers()) {
			line.Members = append(line.Members, server.ID)
		}
	}
	return line
}

// showsAllChanges reports whether a name server or resolver has no older answer left for any of the given changes.
// The argument processes contains the reports of the DNS processes that could be reached.
func showsAllChanges(place string, changes map[string]bool, processes []*adminv1.NameServerProgress) bool {
	i := slices.IndexFunc(processes, func(p *adminv1.NameServerProgress) bool { return strings.HasPrefix(place, p.GetId()+"-") })
	if i < 0 {
		return false
	}
	for _, change := range processes[i].GetProgress().GetChanges() {
		if !changes[change.GetChange()] {
			continue
		}
		if len(change.GetPlaces()) == 0 {
			// The process has not received the change yet.
			return false
		}
		for _, p := range change.GetPlaces() {
			// A VPC's resolver has one entry for each availability zone, such as dns1-vpc-1/us-west-2a.
			id, _, _ := strings.Cut(p.GetPlace(), "/")
			if id == place && p.GetState() != dnsv1.ProgressState_PROGRESS_STATE_DONE {
				return false
			}
		}
	}
	return true
}

// recordDNSClock records the DNS clock, and records it again whenever it jumps or changes its speed.
func (m *Measurement) recordDNSClock(ctx context.Context) {
	var clock dnsClock
	var origin int64
	for {
		asked := m.Record.Now()
		one, cancel := context.WithTimeout(vpcclient.Stale(ctx), callTimeout)
		response, err := m.Admin.GetSettings(one, &adminv1.GetSettingsRequest{})
		cancel()
		if now := m.Record.Now(); err == nil {
			if len(clock) == 0 {
				origin = response.GetDnsNowUnixNano()
			}
			speed := response.GetSettings().GetDnsSpeed()
			shown := time.Duration(response.GetDnsNowUnixNano() - origin)
			// The node read the clock at some moment during the call, so small differences mean nothing.
			tolerance := time.Duration(max(speed, 1) * float64(time.Duration(now-asked)*time.Microsecond+checkInterval))
			if len(clock) == 0 || speed != clock.speed() || (shown-clock.at(now)).Abs() > tolerance {
				line := history.Line{
					Kind:   history.DNSClock,
					Call:   now,
					Return: now,
					Within: shown.Microseconds(),
					Value:  strconv.FormatFloat(speed, 'g', -1, 64),
				}
				clock.add(line)
				m.Record.Add(line)
			}
		}
		if !sched.Sleep(ctx, m.Change.interval) {
			return
		}
	}
}
