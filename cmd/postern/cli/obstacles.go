package cli

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// InvestigationTime limits how long a command looks for the reasons why places are behind.
const InvestigationTime = 4 * time.Second

// Investigate collects the evidence that explains why places (edges, name servers and resolvers) are behind.
// status may be nil. Investigate leaves out whatever the cluster does not report in time, because a command
// must still print its result.
func Investigate(ctx context.Context, client adminv1.AdminClient, status *adminv1.StatusResponse) progress.Evidence {
	ctx, cancel := context.WithTimeout(ctx, InvestigationTime)
	defer cancel()
	evidence := progress.Evidence{Status: status}
	for _, f := range status.GetDns().GetFaults() {
		evidence.Faults = append(evidence.Faults, fault.Words(f))
	}
	// Ask about the most recent DNS changes, which version 0 selects. A place's version stops just before
	// the first change that the place lacks, so ask about that change too, however old it is.
	versions := []uint64{0}
	reachable := false
	for _, p := range status.GetPlaces() {
		if !isReachableDNS(p) {
			continue
		}
		reachable = true
		if next := p.GetVersion() + 1; next <= status.GetIndex() && !slices.Contains(versions, next) {
			versions = append(versions, next)
		}
	}
	if !reachable {
		return evidence
	}
	steps := make([][]progress.Step, len(versions))
	var asking sync.WaitGroup
	for i, version := range versions {
		asking.Go(func() {
			if answer, err := client.FollowDnsChanges(ctx, &adminv1.FollowDnsChangesRequest{Index: version}); err == nil {
				steps[i] = progress.Steps(answer)
			}
		})
	}
	asking.Wait()
	evidence.Steps = slices.Concat(steps...)
	return evidence
}

func isReachableDNS(p *adminv1.Place) bool {
	return p.GetKind() != "edge" && p.GetState() != "unreachable"
}

// Obstacles maps the IDs of places to what holds them back.
type Obstacles map[string]progress.Obstacle

// Explain finds out what keeps the given places from serving a version. It adds each reason to the Reason of
// the place. status may be nil.
func Explain(
	ctx context.Context, client adminv1.AdminClient, status *adminv1.StatusResponse, places []*adminv1.Place, version uint64,
) Obstacles {
	evidence := progress.Evidence{Status: status}
	if slices.ContainsFunc(places, func(p *adminv1.Place) bool { return isReachableDNS(p) && p.GetVersion() < version }) {
		evidence = Investigate(ctx, client, status)
	}
	found := Obstacles{}
	for _, p := range places {
		o, ok := evidence.Obstacle(p, version)
		if !ok {
			continue
		}
		found[p.GetId()] = o
		switch p.GetReason() {
		case "", o.Reason:
			p.Reason = o.Reason
		default:
			p.Reason += "; " + o.Reason
		}
	}
	return found
}

// PrintFixes prints each distinct fix once, with the places that it applies to.
func (o Obstacles) PrintFixes(w io.Writer, places []*adminv1.Place) {
	var fixes []string
	applies := map[string][]string{}
	for _, p := range places {
		fix := o[p.GetId()].Fix
		if fix == "" {
			continue
		}
		if applies[fix] == nil {
			fixes = append(fixes, fix)
		}
		applies[fix] = append(applies[fix], p.GetId())
	}
	if len(fixes) > 0 {
		Fprintln(w)
	}
	for _, fix := range fixes {
		Fprintf(w, "→ %s: %s\n", progress.Names(applies[fix], 6), fix)
	}
}
