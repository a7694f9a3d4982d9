package cluster

import (
	"testing"

	"github.com/hashicorp/raft"
)

// unread is a log on a disk that accepts writes but cannot be read.
type unread struct {
	*raft.InmemStore
	reads int
}

func (*unread) Close() error { return nil }

func (u *unread) GetLog(index uint64, log *raft.Log) error {
	u.reads++
	return u.InmemStore.GetLog(index, log)
}

// An idle leader requests its last entry many times a second, however large the entry is.
func TestLastEntryIsInMemory(t *testing.T) {
	disk := &unread{InmemStore: raft.NewInmemStore()}
	log := newBoundedLog(disk)
	read := func(index uint64) {
		t.Helper()
		var entry raft.Log
		if err := log.GetLog(index, &entry); err != nil || entry.Index != index {
			t.Errorf("entry %d: %v", index, err)
		}
	}
	for i := uint64(1); i <= 3; i++ {
		if err := log.StoreLog(&raft.Log{Index: i, Data: make([]byte, 2*maxRecentBytes)}); err != nil {
			t.Fatal(err)
		}
		read(i)
	}
	if disk.reads != 0 {
		t.Errorf("the last entry was read %d times from the disk", disk.reads)
	}
	read(2)
	if disk.reads != 1 {
		t.Error("earlier large entries stay in memory")
	}
}
