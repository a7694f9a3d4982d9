package cluster

import (
	"bytes"
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func newGuardedFSM() (*guardedFSM, <-chan error) {
	fail := make(chan error, 1)
	return &guardedFSM{
		FSM: fsm.New(state.New(), nil), fail: fail,
		onApply: func(*raft.Log) error { return nil },
	}, fail
}

// Records are decoded only when they are read, but an entry that has changed since it was proposed stops
// the node on arrival.
func TestChangedEntryStops(t *testing.T) {
	f, fail := newGuardedFSM()
	data, err := proto.Marshal(&statev1.Entry{Txns: []*statev1.Txn{{Puts: []*statev1.Record{{
		Key: &statev1.Key{Type: statev1.Type_TYPE_HOSTED_ZONE, Id: "Z1"},
	}}}}})
	if err != nil {
		t.Fatal(err)
	}
	sealed := dataChecksum(data)
	if results := f.Apply(&raft.Log{Index: 1, Data: data, Extensions: sealed}); results == nil || f.failed {
		t.Fatalf("an intact entry was refused: %v", <-fail)
	}
	changed := bytes.Replace(data, []byte("Z1"), []byte("Z2"), 1)
	if results := f.Apply(&raft.Log{Index: 2, Data: changed, Extensions: sealed}); results != nil || !f.failed {
		t.Fatal("a changed entry was applied")
	}
	if err := <-fail; !errors.Is(err, ErrDamaged) {
		t.Errorf("error %v", err)
	}
	if results := f.Apply(&raft.Log{Index: 3, Data: data, Extensions: sealed}); results != nil || f.last.Load().index != 1 {
		t.Error("an entry was applied after the gap")
	}
}

// This version cannot verify the seal of a newer version, so it checks the whole entry instead.
func TestUnknownSeal(t *testing.T) {
	f, fail := newGuardedFSM()
	if results := f.Apply(&raft.Log{Index: 1, Data: []byte{0xff}, Extensions: []byte{entryChecksumKind + 1}}); results != nil {
		t.Fatal("a damaged entry was applied")
	}
	if err := <-fail; !errors.Is(err, ErrDamaged) {
		t.Errorf("error %v", err)
	}
}
