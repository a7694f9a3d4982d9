package fsm_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestBackupKeepsItsTimeAndContent(t *testing.T) {
	_, store := filled(t)
	at := time.Unix(1e9, 5)
	for want, content := range map[string]func(io.Writer) error{
		"not read": nil,
		"files": func(w io.Writer) error {
			_, err := io.WriteString(w, "files")
			return err
		},
	} {
		var backup bytes.Buffer
		if err := fsm.Save(&backup, store.View(), at, content); err != nil {
			t.Fatal(err)
		}
		got := []byte("not read")
		v, saved, err := fsm.LoadWithContent(&backup, func(r io.Reader) (err error) {
			got, err = io.ReadAll(r)
			return err
		})
		if err != nil || v.Index() != store.View().Index() || !saved.Equal(at) || string(got) != want {
			t.Errorf("got the time %v and the content %q (%v), want %v and %q", saved, got, err, at, want)
		}
	}
}

// Damage must not look like a newer format, or like the regular end of a stream.
func TestDamagedStart(t *testing.T) {
	trailer := frame(t, &statev1.EncodedFrame{Frame: &statev1.EncodedFrame_Trailer{Trailer: &statev1.RaftSnapshotTrailer{}}})
	for _, backup := range [][]byte{nil, trailer} {
		if _, _, err := fsm.Load(bytes.NewReader(backup)); !errors.Is(err, fsm.ErrCorrupt) || errors.Is(err, io.EOF) {
			t.Errorf("%q: got %v, want ErrCorrupt", backup, err)
		}
	}
}

func TestMembershipIsPassedOn(t *testing.T) {
	var got uint64
	fsm.New(state.New(), func(index uint64, _ raft.Configuration) { got = index }).StoreConfiguration(7, raft.Configuration{})
	if got != 7 {
		t.Errorf("got the index %d, want 7", got)
	}
}
