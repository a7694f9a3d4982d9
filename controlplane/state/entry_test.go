package state_test

import (
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// encoded returns transactions as they arrive in the log.
func encoded(t testing.TB, txns ...*statev1.Txn) []byte {
	t.Helper()
	data, err := proto.Marshal(&statev1.Entry{Txns: txns})
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// An entry has the same effect whether or not it was decoded beforehand.
func TestApplyEntry(t *testing.T) {
	txns := []*statev1.Txn{
		{Puts: []*statev1.Record{put(apiKey("a"))}, Audit: &statev1.AuditEvent{Operation: "make a"}},
		{Guards: []*statev1.Guard{guard(apiKey("a"), 0)}, Audit: &statev1.AuditEvent{Operation: "refused"}},
		{},
		{Deletes: []*statev1.Key{apiKey("a").Proto()}, Audit: &statev1.AuditEvent{}},
		{Puts: []*statev1.Record{put(apiKey("b"))}, Receipt: &statev1.Receipt{Session: "s", Call: 7}},
	}
	one, other := state.New(), state.New()
	one.Apply(3, txns)
	entry, err := state.DecodeEntry(encoded(t, txns...), true)
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range other.ApplyEntry(3, entry) {
		if (r.Refused != nil) != (i == 1) {
			t.Errorf("transaction %d: refused %v", i, r.Refused)
		}
	}
	if one.View().Hash() != other.View().Hash() {
		t.Error("the states differ")
	}
	if all, _ := operations(other.View(), ""); len(all) != 2 || all[0] != "make a" {
		t.Errorf("events %q", all)
	}
}

// An invalid entry is rejected on arrival, not later when its encoded records are read.
func FuzzDecodeEntry(f *testing.F) {
	whole := &statev1.Txn{
		Guards: []*statev1.Guard{guard(apiKey("a"), 0)}, Puts: []*statev1.Record{put(apiKey("b"))},
		Wipe: true, WipeKeeps: []statev1.Type{statev1.Type_TYPE_STAGE},
		Audit: &statev1.AuditEvent{Operation: "o"}, Receipt: &statev1.Receipt{Session: "s"},
	}
	f.Add(encoded(f, whole, &statev1.Txn{}, whole))
	f.Add(encoded(f, &statev1.Txn{Puts: []*statev1.Record{put(state.Key{Type: statev1.Type_TYPE_STAGE, ID: "a\x00"})}}))
	// Add seeds with fields from newer versions, and with a message in two parts.
	newer := protowire.AppendVarint(protowire.AppendTag(nil, 99, protowire.VarintType), 1)
	txn := encoded(f, whole)[2:]
	txn = append(append(append([]byte{}, txn...), newer...), txn...)
	f.Add(append(protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), txn), newer...))
	f.Fuzz(func(t *testing.T, data []byte) {
		want := &statev1.Entry{}
		e, err := state.DecodeEntry(data, false)
		if (err == nil) != (proto.Unmarshal(data, want) == nil) {
			t.Fatalf("error %v", err)
		}
		if err != nil || slices.ContainsFunc(want.GetTxns(), func(txn *statev1.Txn) bool { return state.ValidateTxn(txn) != nil }) {
			return
		}
		one, other := state.New(), state.New()
		if !reflect.DeepEqual(one.Apply(1, want.GetTxns()), other.ApplyEntry(1, e)) || one.View().Hash() != other.View().Hash() {
			t.Errorf("it has another effect than %v", want)
		}
	})
}
