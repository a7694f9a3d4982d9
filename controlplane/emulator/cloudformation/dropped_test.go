package cloudformation_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
)

var strideFlag = flag.Int("stride", 7, "drop every nth write; 1 tries them all")

// TestDroppedWrites fails the writes of an operation in turn: the engine's own records as well as the writes of the
// services that it calls. Either the write is lost, or only its acknowledgement is. The engine must resume from the
// stored state and reach the same result as without the fault, with no resource missing or duplicated.
func TestDroppedWrites(t *testing.T) {
	if testing.Short() {
		t.Skip("it repeats each operation many times; the random deployments also drop writes")
	}
	stride := *strideFlag
	subtests := 0
	for _, operation := range []string{"create", "failing create", "update", "failing update", "delete"} {
		for _, commits := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/committed=%v", operation, commits), func(t *testing.T) {
				// Each subtest starts at another write, so that together they cover more kinds of writes.
				first := 1 + subtests*3%stride
				subtests++
				fired := true
				for write := first; fired; write += stride {
					fired = false
					synctest.Test(t, func(t *testing.T) { fired = dropWrite(t, operation, write, commits) })
					if write == first && !fired {
						t.Fatal("no write has failed")
					}
				}
			})
		}
	}
}

// dropWrite runs an operation in which one write fails. It reports whether the operation had that many writes.
func dropWrite(t *testing.T, operation string, write int, commits bool) (fired bool) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("write %d was dropped", write)
		}
	})
	n := startInMemory(t)
	before := n.template(0, 0, 0, 0, 0, 0)
	after := n.template(1, 2, 1, 2, 2, 1)
	nothing := n.made()
	want := nothing
	switch operation {
	case "create":
		want = n.resourcesOf(before)
		n.store.failWrite(write, commits)
		n.deploy("shop", before, "CREATE_COMPLETE")
	case "failing create":
		n.store.failWrite(write, commits)
		n.deploy("shop", before+failsLast, "ROLLBACK_COMPLETE")
	case "update":
		want = n.resourcesOf(after)
		n.deploy("shop", before, "CREATE_COMPLETE")
		n.store.failWrite(write, commits)
		n.deploy("shop", after, "UPDATE_COMPLETE")
	case "failing update":
		n.deploy("shop", before, "CREATE_COMPLETE")
		want = n.made()
		n.store.failWrite(write, commits)
		n.deploy("shop", after+failsLast, "UPDATE_ROLLBACK_COMPLETE")
	case "delete":
		n.deploy("shop", before, "CREATE_COMPLETE")
		n.store.failWrite(write, commits)
		n.delete("shop", "DELETE_COMPLETE")
	}
	fired = n.store.disarm()
	n.has("after the "+operation, want)
	if operation != "delete" {
		n.delete("shop", "DELETE_COMPLETE")
		n.has("at the end", nothing)
	}
	return fired
}

// TestRandomDeploymentsWithDroppedWrites fails a random write in each step of a random sequence.
func TestRandomDeploymentsWithDroppedWrites(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		runSequence(t, r, func(n memoryNode) {
			write := 1 + r.IntN(60)
			commits := r.IntN(2) == 0
			t.Logf("write %d fails (committed: %v)", write, commits)
			n.store.failWrite(write, commits)
		})
	})
}
