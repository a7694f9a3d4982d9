package kubernetes

import (
	"encoding/json"
	"fmt"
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

// guardVoters adds a fourth voter, which no revision has a pod for. That is much quicker than an upgrade to five nodes,
// which replaces every pod.
func guardVoters(t *testing.T) {
	kubectl(t, "scale", "statefulset/postern-node", "--replicas", "4")
	eventually(t, func() error {
		out, err := try("", inPod("/postern", "status", "-o", "json")...)
		if err != nil {
			return err
		}
		var status clusterStatus
		check(t, json.Unmarshal([]byte(out), &status))
		if len(status.Nodes) != 4 || status.Nodes[3].Role != "follower" {
			return fmt.Errorf("the nodes are %+v, want four voters", status.Nodes)
		}
		return nil
	})

	const cause = "without a running node: postern-node-3"
	refused(t, cause, "helm", "upgrade", "postern", chart, "-n", "postern", "--reset-then-reuse-values", "--force-conflicts")
	refused(t, cause, "helm", "rollback", "postern", "1", "-n", "postern", "--force-conflicts")
	// A revision of a chart without the check makes this change.
	refused(t, "has not checked that every voter keeps its pod", "kubectl", "-n", "postern", "patch", "statefulset/postern-node",
		"-p", `{"metadata": {"annotations": null}, "spec": {"replicas": 3}}`)
	if got := pods(t, "node", ".metadata.name"); len(got) != 4 {
		t.Fatalf("the pods after the refusals are %v, want all four", got)
	}

	run(t, inPod("/postern", "admin", "peers", "remove", "postern-node-3")...)
	run(t, "helm", "rollback", "postern", "2", "-n", "postern", "--force-conflicts")
	settle(t, 2)

	growth := run(t, "helm", "upgrade", "postern", chart, "-n", "postern", "--dry-run=server",
		"--set", "image.repository=postern,node.replicas=5")
	if !strings.Contains(growth, "kind: ValidatingAdmissionPolicy\n") {
		t.Errorf("an upgrade to five nodes lacks the admission policy:\n%s", growth)
	}
}
