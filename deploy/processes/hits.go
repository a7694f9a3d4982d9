package processes

import (
	"maps"
	"slices"

	"github.com/posternhq/postern/internal/fault"
)

// leaseHits adds up what the processes have reported about the hits of one lease. Faults.mu guards it.
type leaseHits struct {
	// bySupervisor counts the processes that the supervisor has killed or paused.
	bySupervisor int64
	// counterIDs lists the IDs under which the processes have received the fault. An outage gets a new ID whenever it is
	// stored again, because it then counts from 0.
	counterIDs []string
	reports    map[memberRun]hitReport
}

// memberRun identifies one process of a member. A restarted member counts from 0 again.
type memberRun struct {
	name string
	pid  int
}

// hitReport is the last report of a process.
type hitReport struct {
	byCounterID map[string]int64
	// isOutdated is true if the process may have counted further hits.
	isOutdated bool
}

func (h *leaseHits) total() (hits int64, isIncomplete bool) {
	hits = h.bySupervisor
	for _, report := range h.reports {
		for _, id := range h.counterIDs {
			hits += report.byCounterID[id]
		}
		isIncomplete = isIncomplete || report.isOutdated
	}
	return hits, isIncomplete
}

func (h *leaseHits) checks() (checks int64) {
	for _, report := range h.reports {
		for _, id := range h.counterIDs {
			checks += report.byCounterID[fault.ChecksID(id)]
		}
	}
	return checks
}

func (h *leaseHits) set(run memberRun, report hitReport) {
	if h.reports == nil {
		h.reports = map[memberRun]hitReport{}
	}
	h.reports[run] = report
}

func (h *leaseHits) markOutdated(run memberRun) {
	h.set(run, hitReport{byCounterID: h.reports[run].byCounterID, isOutdated: true})
}

// counterID returns the ID under which the processes currently receive the fault and count its hits. Faults.mu is held.
func (l *lease) counterID() string {
	id := l.id
	if l.fault.IsOutage() && l.record != nil {
		id = fault.OutageLeaseID(l.id, l.record.GetSetAtUnixNano())
	} else if len(l.hits.counterIDs) > 0 {
		// The lease has no record while that record is being removed, so keep the last ID.
		return l.hits.counterIDs[len(l.hits.counterIDs)-1]
	}
	if !slices.Contains(l.hits.counterIDs, id) {
		l.hits.counterIDs = append(l.hits.counterIDs, id)
	}
	return id
}

// addReport stores the hits that a process has reported for all its faults. Faults.mu is held.
func (l *lease) addReport(name string, process FaultEndpoint, hits map[string]int64) {
	if l.fault.IsCountedBy(process.Role) {
		l.hits.set(memberRun{name, process.PID}, hitReport{byCounterID: hits})
	}
}

// noteSilence records that a process has not reported its hits.
func (f *Faults) noteSilence(name string, process FaultEndpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	run := memberRun{name, process.PID}
	for _, l := range slices.Concat(f.leases, f.clearing) {
		if concernsProcess(l.fault, name) && l.fault.IsCountedBy(process.Role) {
			l.hits.markOutdated(run)
		}
	}
}

// noteExits marks the hits as incomplete if a process has exited, because its last hits were never reported.
func (f *Faults) noteExits() {
	f.mu.Lock()
	runs := map[*lease][]memberRun{}
	for _, l := range slices.Concat(f.leases, f.clearing) {
		runs[l] = slices.Collect(maps.Keys(l.hits.reports))
	}
	f.mu.Unlock()
	for l, reporting := range runs {
		for _, run := range reporting {
			if process, running := f.cfg.Endpoint(run.name); !running || process.PID != run.pid {
				f.mu.Lock()
				l.hits.markOutdated(run)
				f.mu.Unlock()
			}
		}
	}
}
