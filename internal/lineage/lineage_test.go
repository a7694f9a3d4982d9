package lineage

import (
	"testing"

	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

func TestCompare(t *testing.T) {
	original := &syncv1.Cluster{Id: "a"}
	other := &syncv1.Cluster{Id: "b"}
	restored := &syncv1.Cluster{Id: "c", RestoredUnixNano: 10}
	again := &syncv1.Cluster{Id: "d", RestoredUnixNano: 20}
	twin := &syncv1.Cluster{Id: "e", RestoredUnixNano: 20}
	for _, c := range []struct {
		name              string
		followed, offered *syncv1.Cluster
		listed            bool
		want              Relation
	}{
		{"a new client", nil, original, false, Unknown},
		{"an older node", restored, nil, false, Unknown},
		{"the same cluster", restored, restored, false, Same},
		{"a restore", original, restored, false, Later},
		{"a second restore", restored, again, true, Later},
		{"the original cluster returns", restored, original, true, Earlier},
		{"the first restore returns", again, restored, true, Earlier},
		{"an empty cluster", original, other, false, Unrelated},
		{"a second upgrade", original, other, true, Same},
		{"two restores at one instant", again, twin, true, Unrelated},
	} {
		if got := Compare(c.followed, &syncv1.ClusterOffer{Cluster: c.offered, ListsClient: c.listed}); got != c.want {
			t.Errorf("%s: got relation %d, want %d", c.name, got, c.want)
		}
	}
}
