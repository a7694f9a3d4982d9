package apigateway

import (
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// draft holds the records that an API will have after a pending write, such as an import. The validation
// code of single operations can read from a draft, and so check the whole API before it is stored.
type draft struct {
	records map[state.Key]*statev1.Record
	byType  map[statev1.Type][]*statev1.Record
}

func newDraft(records []*statev1.Record) *draft {
	d := &draft{records: make(map[state.Key]*statev1.Record, len(records)), byType: make(map[statev1.Type][]*statev1.Record)}
	for _, r := range records {
		key := state.KeyOf(r.GetKey())
		d.records[key] = r
		d.byType[key.Type] = append(d.byType[key.Type], r)
	}
	return d
}
