package lambda

import (
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// As on AWS, a version number is never used twice, even after the function or the layer version has been
// deleted. Otherwise an old ARN would silently refer to other code.

func functionVersions(c service.Caller, name string) state.Key {
	return c.Key(statev1.Type_TYPE_LAST_VERSION, "function:"+name)
}

func layerVersions(c service.Caller, name string) state.Key {
	return c.Key(statev1.Type_TYPE_LAST_VERSION, "layer:"+name)
}

// lastDeleted returns the highest deleted version number, or 0. It adds a guard to the Txn, so that the
// Txn fails if another version is deleted first.
func lastDeleted(v *state.View, txn *statev1.Txn, key state.Key) int64 {
	r := v.Get(key)
	if r == nil {
		txn.Guards = append(txn.Guards, service.GuardAbsent(key))
		return 0
	}
	txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
	return r.GetLastVersion().GetNumber()
}

// recordDeleted extends a Txn that deletes a version, so that the version's number is not used again.
func recordDeleted(v *state.View, txn *statev1.Txn, key state.Key, number int64) {
	if number > lastDeleted(v, txn, key) {
		txn.Puts = append(txn.Puts, state.NewRecord(key, &statev1.LastVersion{Number: number}))
	}
}
