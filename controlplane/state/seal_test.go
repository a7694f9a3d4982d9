package state_test

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pki"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const secret = "tulip-anvil-7391"

func newKeyring(t *testing.T) *pki.Keyring {
	t.Helper()
	keys, err := pki.LoadOrCreateKeyring(filepath.Join(t.TempDir(), "sealing.key"))
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func sealed(t *testing.T, keys *pki.Keyring, txn *statev1.Txn) []*statev1.Txn {
	t.Helper()
	out, err := state.Seal(keys, txn)
	if err != nil {
		t.Fatal(err)
	}
	return []*statev1.Txn{out}
}

func withDescription(id, description string) *statev1.Record {
	return state.NewRecord(apiKey(id), &apigatewayv1.RestApi{Description: &description})
}

func copyInto(to *state.Store, from *state.View) error {
	return to.Restore(from.Index(), func(yield func([]byte, error) bool) {
		for encoded := range from.EncodedRecords() {
			if !yield(encoded, nil) {
				return
			}
		}
	})
}

func sameRecords(a, b *state.View) bool {
	return slices.EqualFunc(slices.Collect(a.Records()), slices.Collect(b.Records()), func(a, b *statev1.Record) bool {
		return proto.Equal(a, b)
	})
}

func revealsSecret(v *state.View) bool {
	return bytes.Contains(bytes.Join(slices.Collect(v.EncodedRecords()), nil), []byte(secret))
}

func TestSealedRecordsStaySealed(t *testing.T) {
	keys := newKeyring(t)
	function := state.Key{Type: statev1.Type_TYPE_FUNCTION, Account: account, Region: region, ID: "f"}
	txn := &statev1.Txn{Puts: []*statev1.Record{
		withDescription("small", secret),
		withDescription("large", strings.Repeat(secret, 1000)),
		state.NewRecord(function, &statev1.Function{Code: []byte("hash"), Tags: map[string]string{"k": secret}}),
	}}
	node, plain := state.NewWithKeyring(keys), state.New()
	node.Apply(3, sealed(t, keys, txn))
	plain.Apply(3, []*statev1.Txn{txn})
	// This reads every record, which must not change how they are stored.
	if !sameRecords(node.View(), plain.View()) {
		t.Error("readers get other records than those that were sealed")
	}
	if revealsSecret(node.View()) {
		t.Error("a raft snapshot would contain the secret")
	}

	// A tool without the key can find the content of functions and pass on all records.
	tool, restored := state.New(), state.NewWithKeyring(keys)
	if err := copyInto(tool, node.View()); err != nil {
		t.Fatal(err)
	}
	if got := tool.View().Get(function).GetFunction(); !proto.Equal(got, &statev1.Function{Code: []byte("hash")}) {
		t.Errorf("without the key, the function is %v", got)
	}
	if err := copyInto(restored, tool.View()); err != nil || !sameRecords(restored.View(), plain.View()) {
		t.Errorf("the restored state differs: %v", err)
	}
	if err := copyInto(state.NewWithKeyring(newKeyring(t)), tool.View()); !errors.Is(err, state.ErrUnopened) {
		t.Errorf("restored with another key: %v", err)
	}
}

func TestSealedValueOpensOnlyInItsRecord(t *testing.T) {
	keys := newKeyring(t)
	txns := sealed(t, keys, &statev1.Txn{Puts: []*statev1.Record{withDescription("a", secret)}})
	txns[0].Puts[0].Key = apiKey("b").Proto()
	defer func() {
		if recover() == nil {
			t.Error("the value of another record was applied")
		}
	}()
	state.NewWithKeyring(keys).Apply(3, txns)
}

func TestResealingChangesNothingForReaders(t *testing.T) {
	keys := newKeyring(t)
	s := state.NewWithKeyring(keys)
	s.Apply(3, []*statev1.Txn{{Puts: []*statev1.Record{withDescription("a", secret)}}})
	before := s.View()
	s.Apply(4, sealed(t, keys, &statev1.Txn{Reseals: true, Puts: slices.Collect(before.RecordsNotSealedWith(keys.KeyID()))}))
	after := s.View()
	if changes, _ := after.ChangesSince(3); len(changes) > 0 || !sameRecords(after, before) {
		t.Errorf("the records or their indexes have changed: %v", changes)
	}
	if !revealsSecret(before) || revealsSecret(after) {
		t.Error("the secret must be stored in clear text before, and not after")
	}
	if left := ids(after.RecordsNotSealedWith(keys.KeyID())); left != nil {
		t.Errorf("not sealed: %v", left)
	}
	if got := ids(after.RecordsNotSealedWith("next")); !slices.Equal(got, []string{"a"}) {
		t.Errorf("to seal with the next key: %v", got)
	}
}

// Seal copies the fields of a transaction one by one, so it must be updated when a field is added.
func TestSealKeepsAllFields(t *testing.T) {
	txn := &statev1.Txn{
		Guards:    []*statev1.Guard{guard(apiKey("a"), 1)},
		Puts:      []*statev1.Record{state.NewRecord(state.SealingRecordKey(), &statev1.Sealing{})},
		Deletes:   []*statev1.Key{apiKey("a").Proto()},
		Wipe:      true,
		WipeKeeps: []statev1.Type{statev1.Type_TYPE_PLACE},
		Audit:     &statev1.AuditEvent{},
		Reseals:   true,
	}
	fields := txn.ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); !txn.ProtoReflect().Has(f) && f.Name() != "receipt" { // Only earlier versions write receipts.
			t.Errorf("add the field %s to this test", f.Name())
		}
	}
	if got := sealed(t, newKeyring(t), txn)[0]; !proto.Equal(got, txn) {
		t.Errorf("got %v, want %v", got, txn)
	}
}

func TestRestoreWithoutKeysOmitsHeldFaults(t *testing.T) {
	outage := func(id string, isHeld bool) *statev1.Record {
		stored := &outagev1.StoredOutage{Outage: &outagev1.Outage{Fault: secret}, IsHeld: isHeld}
		return state.NewRecord(state.Key{Type: statev1.Type_TYPE_OUTAGE, ID: id}, stored)
	}
	held := state.NewRecord(state.Key{Type: statev1.Type_TYPE_DNS_FAULT, ID: "held"}, &statev1.DnsFault{Name: secret, IsHeld: true})
	backup := state.New()
	backup.Apply(3, sealed(t, newKeyring(t), &statev1.Txn{Puts: []*statev1.Record{outage("held", true), outage("lasting", false), held}}))
	restored, err := backup.View().WithUnknownLeases(0)
	if err != nil {
		t.Fatal(err)
	}
	left := slices.Concat(slices.Collect(restored.All(statev1.Type_TYPE_OUTAGE)), slices.Collect(restored.All(statev1.Type_TYPE_DNS_FAULT)))
	if len(left) != 1 || left[0].GetKey().GetId() != "lasting" || revealsSecret(backup.View()) {
		t.Errorf("got the faults %v, want only the lasting one, still encrypted", left)
	}
}
