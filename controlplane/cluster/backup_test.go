package cluster

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func oneAPI(t *testing.T) *state.View {
	t.Helper()
	store := state.New()
	store.Apply(7, []*statev1.Txn{{Puts: []*statev1.Record{{
		Key:   &statev1.Key{Type: statev1.Type_TYPE_REST_API, Account: "1", Region: "r", Id: "a"},
		Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{}},
	}}}})
	return store.View()
}

func content(v *state.View) (keys []string) {
	for r := range v.Records() {
		keys = append(keys, r.GetKey().String())
	}
	return keys
}

func TestRestoredFolder(t *testing.T) {
	v := oneAPI(t)
	dir := filepath.Join(t.TempDir(), "n1")
	voters := []Server{{ID: "n1", Address: "127.0.0.1:1"}}
	index, err := Restore(dir, "n1", voters, v, RestoreOptions{}, addNothing)
	if err != nil || index != fsm.RestoreIndex(7) {
		t.Fatalf("restored at %d, %v", index, err)
	}
	if _, err := Restore(dir, "n1", voters, v, RestoreOptions{}, addNothing); err == nil || !strings.Contains(err.Error(), "already") {
		t.Errorf("a directory with data was replaced: %v", err)
	}
	before := fingerprint(t, dir)
	back, err := ReadStoppedNodeState(dir)
	if err != nil {
		t.Fatal(err)
	}
	if after := fingerprint(t, dir); !maps.Equal(before, after) {
		t.Errorf("reading has changed the directory from %v to %v", before, after)
	}
	want, err := v.WithUnknownLeases(0)
	if err != nil {
		t.Fatal(err)
	}
	if back.Index() != index || strings.Join(content(back), " ") != strings.Join(content(want), " ") {
		t.Errorf("the directory has version %d with %v", back.Index(), content(back))
	}

	// Places have seen versions of the first restored cluster. The next restored cluster must start above
	// those versions.
	again, err := Restore(filepath.Join(t.TempDir(), "n1"), "n1", voters, v, RestoreOptions{Seen: index + 50}, addNothing)
	if err != nil || again <= index+50 {
		t.Errorf("restored again at %d after %d, %v", again, index+50, err)
	}

	files, err := filepath.Glob(filepath.Join(dir, "snapshots", "*", "state.bin"))
	if err != nil || len(files) != 1 {
		t.Fatalf("raft snapshots %v, %v", files, err)
	}
	data, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2] ^= 1
	if err := os.WriteFile(files[0], data, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadStoppedNodeState(dir); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), filepath.Dir(files[0])) {
		t.Errorf("a damaged directory gave %v", err)
	}
	if _, err := ReadStoppedNodeState(t.TempDir()); err == nil || !strings.Contains(err.Error(), "no node data") {
		t.Errorf("an empty directory gave %v", err)
	}
}

// The first index of a restored cluster is far above the saved one, also after several
// restores.
func TestRestoreIndex(t *testing.T) {
	for _, saved := range []uint64{0, 1, 999_999_999, 1_000_000_000, 2_000_000_017} {
		if next := fsm.RestoreIndex(saved); next-saved < 1_000_000_000 || next%1_000_000_000 != 0 {
			t.Errorf("after %d: %d", saved, next)
		}
	}
}

// fingerprint returns the time of modification and a hash of each file below a directory.
func fingerprint(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		// A directory has no content.
		content, _ := os.ReadFile(path)
		all[path] = fmt.Sprintf("%v %.4x", info.ModTime(), sha256.Sum256(content))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func addNothing(string) error { return nil }

func TestRestoreTrustsNoOldLease(t *testing.T) {
	viewOf := func(places ...*statev1.Place) *state.View {
		txn := &statev1.Txn{}
		for _, p := range places {
			txn.Puts = append(txn.Puts, state.NewRecord(state.Key{Type: statev1.Type_TYPE_PLACE, ID: p.GetId()}, p))
		}
		store := state.New()
		store.Apply(1, []*statev1.Txn{txn})
		return store.View()
	}
	listed := viewOf(
		&statev1.Place{Id: "ephemeral", Kind: "edge", Ephemeral: true, MaxStalenessMs: 9000},
		&statev1.Place{Id: "permanent", Kind: "authority", MaxStalenessMs: 50000},
	)
	listedAfter := map[string]int64{"ephemeral": 9000, "permanent": 0}
	for name, c := range map[string]struct {
		saved       *state.View
		stated      time.Duration
		placeholder int64
		others      map[string]int64
	}{
		"no place":                {viewOf(), 0, 0, nil},
		"listed places":           {listed, 0, 0, listedAfter},
		"a stated bound":          {listed, time.Minute, 60000, listedAfter},
		"an unconfirmed cluster":  {viewOf(state.UnlistedPlaces(0)...), time.Minute, 0, nil},
		"a longer earlier bound":  {viewOf(state.UnlistedPlaces(90000)...), time.Minute, 90000, nil},
		"only an earlier bound":   {viewOf(state.UnlistedPlaces(90000)...), 0, 0, nil},
		"a shorter earlier bound": {viewOf(state.UnlistedPlaces(1000)...), time.Minute, 60000, nil},
	} {
		dir := filepath.Join(t.TempDir(), "n1")
		voters := []Server{{ID: "n1", Address: "127.0.0.1:1"}}
		if _, err := Restore(dir, "n1", voters, c.saved, RestoreOptions{MaxStaleness: c.stated}, addNothing); err != nil {
			t.Fatal(err)
		}
		restored, err := ReadStoppedNodeState(dir)
		if err != nil {
			t.Fatal(err)
		}
		want := map[string]int64{}
		maps.Copy(want, c.others)
		for _, kind := range []string{"edge", "authority", "resolver"} {
			want[state.UnlistedCarrier+"/"+kind] = c.placeholder
		}
		got := map[string]int64{}
		for r := range restored.All(statev1.Type_TYPE_PLACE) {
			got[r.GetPlace().GetId()] = r.GetPlace().GetMaxStalenessMs()
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s: the restored places have the bounds %v, want %v", name, got, want)
		}
	}
}
