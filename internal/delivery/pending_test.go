package delivery

import (
	"slices"
	"testing"
)

func TestTimetableReportsTheOldestPossibleCause(t *testing.T) {
	const now = 100
	var table Timetable
	table.Replace(3, nil)
	for _, c := range []struct {
		name   string
		index  uint64
		starts []Start
		want   []Pending
	}{
		{"new after skipped versions", 7, []Start{{Resource: "a", At: now + 9}}, []Pending{{Resource: "a", Since: 4}}},
		{"moved", 8, []Start{{Resource: "a", At: now + 1}}, []Pending{{Resource: "a", Since: 4}}},
		{"removed", 9, nil, nil},
		{"added again", 10, []Start{{Resource: "a", At: now + 1}}, []Pending{{Resource: "a", Since: 10}}},
		{"started", 11, []Start{{Resource: "a", At: now}}, nil},
	} {
		table.Replace(c.index, c.starts)
		if got := table.Pending(now); !slices.Equal(got, c.want) {
			t.Errorf("pending when the effect is %s: got %v, want %v", c.name, got, c.want)
		}
	}
}
