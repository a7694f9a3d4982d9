package propagation

import (
	"slices"
	"testing"
	"time"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A change may be deleted only if no name server's answer depends on it.
func TestObsoleteChanges(t *testing.T) {
	type change = statev1.DnsChange
	set := &statev1.RecordChange{Name: "a.", After: &statev1.RRset{Addresses: []string{"10.0.0.1"}}}
	alias := &statev1.RecordChange{Name: "b.", After: &statev1.RRset{Alias: "a."}}
	unset := &statev1.RecordChange{Name: "a."}
	in := func(zone *statev1.ZoneRef, records ...*statev1.RecordChange) *change {
		return &change{Profile: "instant", Attempts: []int64{1}, Zone: zone, Records: records}
	}
	lagging := func(c *change) *change {
		c.Lag = []int64{0, 0, 0, int64(time.Hour)}
		return c
	}
	public, recreated := &statev1.ZoneRef{Id: "1", Name: "z."}, &statev1.ZoneRef{Id: "2", Name: "z."}
	private := func(id string) *statev1.ZoneRef { return &statev1.ZoneRef{Id: id, Name: "z.", Private: true} }
	for name, c := range map[string]struct {
		changes []*change
		want    []uint64
	}{
		"current records":             {[]*change{in(public, set), in(public, alias)}, nil},
		"a replaced record":           {[]*change{in(public, set), in(recreated, set)}, []uint64{0}},
		"replaced at three servers":   {[]*change{in(public, set), lagging(in(public, set))}, nil},
		"another zone":                {[]*change{in(public, set), in(&statev1.ZoneRef{Name: "y."}, set)}, nil},
		"private zones of one name":   {[]*change{in(private("1"), set), in(private("2"), set)}, nil},
		"a deletion":                  {[]*change{in(public, set), in(public, unset)}, []uint64{0, 1}},
		"a deletion on its way":       {[]*change{lagging(in(public, unset))}, nil},
		"a deletion hides a record":   {[]*change{in(public, set, alias), in(public, unset)}, nil},
		"deleted, and set again":      {[]*change{in(public, unset, set)}, nil},
		"set, and deleted again":      {[]*change{in(public, set, unset)}, []uint64{0}},
		"the last change of a region": {[]*change{in(nil, set), in(nil, unset)}, []uint64{0}},
	} {
		var all []Committed
		for i, one := range c.changes {
			all = append(all, Committed{Index: uint64(i), Change: one})
		}
		var got []uint64
		for _, obsolete := range ObsoleteChanges(all, time.Unix(60, 0)) {
			got = append(got, obsolete.Index)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
