package status

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// Clients interpret a status by its name, so the table must agree with the names.
func TestTableAgreesWithNames(t *testing.T) {
	for s := range table {
		name := string(s)
		inProgress := strings.HasSuffix(name, "_IN_PROGRESS") && s != ReviewInProgress
		if s.InProgress() != inProgress ||
			s.IsComplete() != strings.HasSuffix(name, "_COMPLETE") ||
			s.IsFailed() != strings.HasSuffix(name, "_FAILED") ||
			s.IsRollback() != strings.Contains(name, "ROLLBACK") ||
			(s.Phase() == RollBack) != strings.HasSuffix(name, "ROLLBACK_IN_PROGRESS") ||
			(s.Phase() == CleanUp) != strings.HasSuffix(name, "CLEANUP_IN_PROGRESS") {
			t.Errorf("the row of %s contradicts its name: %+v", s, table[s])
		}
		if inProgress && !s.Failure().IsFailed() {
			t.Errorf("%s fails with %s", s, s.Failure())
		}
	}
}

// reachable returns the statuses that a stack can reach from a status, including that status.
func reachable(from Status) []Status {
	found := []Status{from}
	for i := 0; i < len(found); i++ {
		for next := range table {
			if (found[i].LeadsTo(next) || found[i].Accepts(next)) && !slices.Contains(found, next) {
				found = append(found, next)
			}
		}
	}
	slices.Sort(found)
	return found
}

func TestNoDeadEnds(t *testing.T) {
	if got, want := reachable(None), slices.Sorted(maps.Keys(table)); !slices.Equal(got, want) {
		t.Errorf("a new stack can reach %v, want %v", got, want)
	}
	for s := range table {
		if !slices.Contains(reachable(s), DeleteComplete) {
			t.Errorf("a stack in %s can never be deleted", s)
		}
	}
}
