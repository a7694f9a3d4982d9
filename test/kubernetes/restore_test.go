package kubernetes

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"
)

// backupClaim is the claim of docs/guides/kubernetes.md.
const backupClaim = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: postern-backups, namespace: postern}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 50Gi}}}
`

func (s *scenario) backUp(t *testing.T) {
	kubectl(t, "create", "job", "backup", "--from", "cronjob/postern-backup")
	kubectl(t, "wait", "job/backup", "--for", "condition=Complete", "--timeout", "2m")
	t.Log(kubectl(t, "logs", "job/backup"))
	// The restore must undo this change.
	_, err := s.gateway.DeleteRestApi(t.Context(), &apigateway.DeleteRestApiInput{RestApiId: &s.api})
	check(t, err)
	settle(t, 2)
	check(t, s.curl("403"))
}

// restore follows the steps of docs/guides/kubernetes.md.
func (s *scenario) restore(t *testing.T) {
	old := slices.Concat(pods(t, "edge", ".metadata.name"), pods(t, "dns", ".metadata.name"))
	run(t, "helm", "uninstall", "postern", "-n", "postern", "--cascade", "foreground", "--wait")
	kubectl(t, "delete", "pvc", "-l", "app.kubernetes.io/instance=postern,app.kubernetes.io/component=node")
	// The shorter drainSeconds only saves time.
	run(t, append(installCommand(chart), "--set", "restore.file=latest.snapshot,drainSeconds=1")...)
	run(t, "helm", "upgrade", "postern", chart, "-n", "postern", "--reset-then-reuse-values", "--wait", "--set", "restore.file=")

	var listed struct{ Places []struct{ ID string } }
	out := run(t, inPod("/postern", "admin", "places", "list", "-o", "json")...)
	check(t, json.Unmarshal([]byte(out), &listed))
	for _, pod := range old {
		if !strings.Contains(out, pod) {
			t.Errorf("the restored places are %v, want the old pod %s among them", listed.Places, pod)
		}
		run(t, inPod("/postern", "admin", "places", "remove", "--force", pod)...)
	}
	refused(t, "unlisted~restore", inPod("/postern", "wait", "--latest", "--timeout", "2s")...)
	run(t, inPod("/postern", "admin", "places", "confirm")...)
	settle(t, 2)

	s.checkWrites(t)
	check(t, s.write())
	eventually(t, func() error { return s.curl("200") })
}
