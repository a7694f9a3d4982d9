package cluster

import (
	"io"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/internal/fault"
)

// faultyLog is a log on a disk with injected faults. A lost or torn write simulates a power failure: the
// process exits immediately, and its next start finds the log as it was before the write.
type faultyLog struct {
	LogStore
	disk *fault.Set
}

// writeWithFaults performs one log write, by calling change, unless an injected disk fault makes the write fail.
// change receives the part of data that the fault lets through to the disk.
func (l faultyLog) writeWithFaults(data []byte, change func(reaches []byte) error) error {
	out := l.disk.Disk(fault.Write)
	if out.Err != nil {
		return out.Err
	}
	reaches := out.Reaches(data)
	if len(reaches) < len(data) {
		fault.PowerOff()
	}
	// Simulate the sync, which a fault may delay or fail.
	if out := l.disk.Disk(fault.Sync); out.Err != nil {
		return out.Err
	}
	return change(reaches)
}

// StoreLog implements raft.LogStore.
func (l faultyLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

// StoreLogs implements raft.LogStore.
func (l faultyLog) StoreLogs(logs []*raft.Log) error {
	return l.writeWithFaults(logs[0].Data, func(reaches []byte) error {
		first := *logs[0]
		first.Data = reaches
		return l.LogStore.StoreLogs(append([]*raft.Log{&first}, logs[1:]...))
	})
}

// GetLog implements raft.LogStore.
func (l faultyLog) GetLog(index uint64, log *raft.Log) error {
	if out := l.disk.Disk(fault.Read); out.Err != nil {
		return out.Err
	}
	return l.LogStore.GetLog(index, log)
}

// DeleteRange implements raft.LogStore.
func (l faultyLog) DeleteRange(from, to uint64) error {
	l.disk.Disk(fault.Modify)
	return l.LogStore.DeleteRange(from, to)
}

// Set implements raft.StableStore.
func (l faultyLog) Set(key, value []byte) error {
	return l.writeWithFaults(value, func([]byte) error { return l.LogStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (l faultyLog) SetUint64(key []byte, value uint64) error {
	return l.writeWithFaults(key, func([]byte) error { return l.LogStore.SetUint64(key, value) })
}

// faultySnapshots are raft snapshots on a disk with faults.
type faultySnapshots struct {
	raft.SnapshotStore
	disk *fault.Set
}

// Create implements raft.SnapshotStore.
func (s faultySnapshots) Create(
	version raft.SnapshotVersion,
	index, term uint64,
	configuration raft.Configuration,
	configurationIndex uint64,
	t raft.Transport,
) (raft.SnapshotSink, error) {
	s.disk.Disk(fault.Modify)
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, t)
	if err != nil {
		return nil, err
	}
	return faultySink{sink, s.disk}, nil
}

// Open implements raft.SnapshotStore.
func (s faultySnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, source, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, faultySource{source, s.disk}, nil
}

type faultySink struct {
	raft.SnapshotSink
	disk *fault.Set
}

// Write implements io.Writer.
func (s faultySink) Write(b []byte) (int, error) {
	out := s.disk.Disk(fault.Write)
	if out.Err != nil {
		return 0, out.Err
	}
	if n, err := s.SnapshotSink.Write(out.Reaches(b)); err != nil {
		return n, err
	}
	return len(b), nil
}

// Close implements raft.SnapshotSink.
func (s faultySink) Close() error {
	// Simulate the sync, which a fault may delay.
	s.disk.Disk(fault.Sync)
	return s.SnapshotSink.Close()
}

type faultySource struct {
	io.ReadCloser
	disk *fault.Set
}

// Read implements io.Reader.
func (s faultySource) Read(b []byte) (int, error) {
	if out := s.disk.Disk(fault.Read); out.Err != nil {
		return 0, out.Err
	}
	return s.ReadCloser.Read(b)
}
