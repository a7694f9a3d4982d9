package function

import "time"

// threadTimes holds how long a thread has run on a core since its start, and how long it has waited for one. The kernel adds a
// wait only when that wait has ended.
type threadTimes struct {
	running, queued time.Duration
}

// coreUse describes the threads of a process and of its descendants at one moment.
type coreUse struct {
	at time.Time
	// threads is indexed by the IDs of the threads.
	threads map[int]threadTimes
	// isRunnable is true if any thread is running, or is waiting for a core.
	isRunnable bool
}

// since returns the sum of the threads' times after an earlier reading. A thread that has exited takes its times with it.
func (u coreUse) since(earlier coreUse) (sum threadTimes) {
	for id, now := range u.threads {
		sum.running += max(0, now.running-earlier.threads[id].running)
		sum.queued += max(0, now.queued-earlier.threads[id].queued)
	}
	return sum
}
