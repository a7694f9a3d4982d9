package search

import (
	"fmt"
	"hash/crc32"
	"testing"
	"time"
)

// failedSeeds lists the seeds whose schedules have found a fault.
var failedSeeds = []struct {
	seed uint64
	// stepsChecksum shows that the seed still generates the steps that failed.
	stepsChecksum uint32
	// runs is the number of replays, which depends on how rarely the fault showed.
	runs int
}{
	// A candidate refused all votes after its leader had failed, in one run of 30.
	{91, 0xa147959d, 60},
	// A node that had been replaced under its old ID elected a removed node, in one run of 7.
	{949505802, 0xe0b7cfb9, 25},
	// A stopping node gave up storing a term, but stored its vote in that term, and so forgot its earlier vote.
	{50988392, 0x41b2cf7f, 10},
	// The search raised a false alarm, because an empty machine of the old cluster led the restored one.
	{241640248, 0x71299fe6, 2},
	// A new leader withheld an old membership from the voter that it needed for its first commit.
	{607103658, 0x37d4e7a7, 10},
}

// TestFailedSeeds replays the schedules that once failed. With -short it replays each once.
func TestFailedSeeds(t *testing.T) {
	for _, failed := range failedSeeds {
		t.Run(fmt.Sprint(failed.seed), func(t *testing.T) {
			t.Parallel()
			s := generate(failed.seed)
			if sum := crc32.ChecksumIEEE(fmt.Append(nil, s.steps)); sum != failed.stepsChecksum {
				t.Fatalf("the steps have the checksum %#x, want %#x: generate must keep this seed's steps", sum, failed.stepsChecksum)
			}
			if testing.Short() {
				failed.runs = 1
			}
			for range failed.runs {
				if f := run(t, s, discard); f != nil {
					t.Fatalf("the schedule fails %v\nReplay it with:\n\t%s", f, replayCommand(s))
				}
			}
		})
	}
}

// TestCrashOfAllNodes makes sure that even a short run has power failures after votes, entries and snapshots.
func TestCrashOfAllNodes(t *testing.T) {
	s := schedule{settings: settings{
		nodes:          3,
		networkLatency: time.Millisecond,
		diskLatency:    time.Millisecond,
		clientPause:    200 * time.Millisecond,
		snapshotBytes:  4 << 10,
	}}
	crash := &kind{"crash all nodes for up to LENGTH", (*action).crashAll}
	for i := range 4 {
		s.steps = append(s.steps, step{number: i + 1, kind: crash, pause: 4 * time.Second, length: time.Second, choices: uint64(i)})
	}
	if f := run(t, s, discard); f != nil {
		t.Fatal(f)
	}
}
