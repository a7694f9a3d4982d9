package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// WithTxnApplied returns the state that a transaction would produce from v, without changing v or any Store. The
// transaction must have been computed from v, so its guards are not checked. The result is meant for dry
// runs: it contains no audit events, and its Changed method cannot list changes.
func (v *View) WithTxnApplied(change *statev1.Txn) (*View, error) {
	if err := ValidateTxn(change); err != nil {
		return nil, err
	}
	encoded, err := proto.Marshal(change)
	if err != nil {
		return nil, err
	}
	var t txn
	if err := t.decode(encoded); err != nil {
		return nil, err
	}
	w := entryApplier{index: v.index + 1, tables: slices.Clone(v.tables), before: v.tables}
	w.apply(&t)
	return newView(w.index, w.tables, changeLog{floor: w.index + 1}, nil, w.tables.settings()), nil
}
