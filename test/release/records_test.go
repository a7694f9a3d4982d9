package release

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane"
	raftnode "github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/deploy/processes"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// inventory holds the numbers of records by type, as a release's own `admin snapshot inspect` counted them.
type inventory struct {
	Backup, Directory map[string]int
}

// countRecords returns the numbers of records by type that a binary finds in a backup.
func countRecords(t *testing.T, binary, backup string) map[string]int {
	t.Helper()
	var inspected struct{ Records map[string]int }
	if err := json.Unmarshal([]byte(run(t, ".", binary, "admin", "snapshot", "inspect", backup, "-o", "json")), &inspected); err != nil {
		t.Fatal(err)
	}
	return inspected.Records
}

// TestEveryRecordType checks that the data directory and the backup of the newest release contain every record type
// that the release knew, and that the current code reads as many records from them as the release did.
func TestEveryRecordType(t *testing.T) {
	releases := readReleases(t)
	checkEveryRecordType(t, releases[len(releases)-1].commit)
}

func checkEveryRecordType(t *testing.T, commit string) {
	protocols, err := ReadProtocols(filepath.Join("testdata/interfaces", commit, "protocols.binpb.gz"))
	if err != nil {
		t.Fatal(err)
	}
	enum, err := protocols.FindDescriptorByName(statev1.Type(0).Descriptor().FullName())
	if err != nil {
		t.Fatal(err)
	}
	release := filepath.Join("testdata/data", commit)
	data := filepath.Join(t.TempDir(), "data")
	unpack(t, filepath.Join(release, "data.tar.gz"), data)
	was := readStored(t, filepath.Join(release, "data.json"), data)
	if was.Records == nil {
		t.Fatalf("%s has no inventory of its records", release)
	}
	directory, err := raftnode.ReadStoppedNodeState(controlplane.DataDir(data, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	check := func(name string, view *state.View, want map[string]int) {
		got := map[string]int{}
		for r := range view.Records() {
			got[state.TypeName(r.GetKey().GetType())]++
		}
		if !maps.Equal(got, want) {
			t.Errorf("the %s has the records\n%v\nand the release counted\n%v", name, got, want)
		}
		for value := range each(enum.(protoreflect.EnumDescriptor).Values()) {
			if value.Number() != 0 && got[state.TypeName(statev1.Type(value.Number()))] == 0 {
				t.Errorf("the %s has no record of %s: create one in storeEverything, and record the release again", name, value.Name())
			}
		}
	}
	check("data directory", directory, was.Records.Directory)
	check("backup", loadBackup(t, filepath.Join(release, backupName)), was.Records.Backup)
}

// changingTypes lists the types whose records a running node changes or deletes by itself.
var changingTypes = []statev1.Type{
	// These describe the running cluster.
	statev1.Type_TYPE_PLACE, statev1.Type_TYPE_SETTINGS, statev1.Type_TYPE_SIGNING_DAY,
	// These expire.
	statev1.Type_TYPE_TOKEN, statev1.Type_TYPE_SESSION, statev1.Type_TYPE_SESSION_COUNT, statev1.Type_TYPE_SERVER,
	statev1.Type_TYPE_AUDIT_EVENT, statev1.Type_TYPE_DNS_CHANGE, statev1.Type_TYPE_USAGE,
}

// checkRecords checks that a running node holds each record of a release's backup unchanged.
func checkRecords(t *testing.T, binary string, node *processes.Process, release string) {
	t.Helper()
	now := loadBackup(t, save(t, binary, node))
	for was := range loadBackup(t, filepath.Join(release, backupName)).Records() {
		key := state.KeyOf(was.GetKey())
		if is := now.Get(key); !slices.Contains(changingTypes, key.Type) && !proto.Equal(was, is) {
			t.Errorf("the record %v was\n%v\nand is\n%v", key, was, is)
		}
	}
}

func loadBackup(t *testing.T, name string) *state.View {
	t.Helper()
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	backup, err := controlplane.LoadBackup(file, "")
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
	if missing := backup.Missing(); len(missing) > 0 {
		t.Errorf("%s lacks the content of %v", name, missing)
	}
	return backup.View
}
