package kubernetes

import (
	"strings"
	"testing"
)

// refused runs a command that must fail with a message.
func refused(t *testing.T, message string, command ...string) {
	t.Helper()
	if _, err := try("", command...); err == nil || !strings.Contains(err.Error(), message) {
		t.Fatalf("%v: got the error %v, want %q", command, err, message)
	}
}

func growToFive(t *testing.T) {
	helmUpgrade(t, "--set", "node.replicas=5")
	settleNodes(t, 5, 2)
}

// guardVoters tries to shrink five nodes to three without removing their votes.
func guardVoters(t *testing.T) {
	const cause = "without a running node: postern-node-3"
	refused(t, cause, "helm", "upgrade", "postern", chart, "-n", "postern", "--reset-then-reuse-values", "--set", "node.replicas=3")
	refused(t, cause, "helm", "rollback", "postern", "1", "-n", "postern", "--force-conflicts")
	// The refusal leaves the release pending. Revision 4 is the one with five nodes.
	run(t, "helm", "rollback", "postern", "4", "-n", "postern", "--force-conflicts")
	if got := pods(t, "node", ".metadata.name"); len(got) != 5 {
		t.Fatalf("the pods after the refusals are %v, want all five", got)
	}
}

// returnToThree follows the guide. A write that the Service sends to a node just after its removal fails.
func returnToThree(t *testing.T) {
	run(t, inPod("/postern", "admin", "peers", "remove", "postern-node-4")...)
	run(t, inPod("/postern", "admin", "peers", "remove", "postern-node-3")...)
	helmUpgrade(t, "--set", "node.replicas=3")
	kubectl(t, "delete", "pvc", "data-postern-node-3", "data-postern-node-4")
	settle(t, 2)
}
