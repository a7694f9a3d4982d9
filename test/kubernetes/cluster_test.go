package kubernetes

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

// patience limits each command and each wait.
const patience = 3 * time.Minute

// try runs a command with the given input, and returns its standard output.
func try(input string, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(command, " "), err, out, &stderr)
	}
	return string(out), nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	out, err := try("", command...)
	check(t, err)
	return out
}

// kubectl runs kubectl in the release's namespace.
func kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, append([]string{"kubectl", "-n", "postern"}, args...)...)
}

// inPod returns a command line that runs a command in the client's pod.
func inPod(command ...string) []string {
	return append([]string{"kubectl", "exec", "-i", "client", "--"}, command...)
}

// eventually repeats an attempt until it succeeds. It polls slowly, because most attempts start processes.
func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := attempt(); err != nil; err = attempt() {
		if time.Now().After(deadline) {
			t.Fatalf("still failing after %v: %v", patience, err)
		}
		time.Sleep(time.Second)
	}
}

// secret returns the files of one of the release's Secrets.
func secret(t *testing.T, role string) map[string][]byte {
	t.Helper()
	var object struct{ Data map[string][]byte }
	check(t, json.Unmarshal([]byte(kubectl(t, "get", "secret", "postern-"+role, "-o", "json")), &object))
	return object.Data
}

// pods returns one field of each pod of a role, sorted. Pods that are stopping are included.
func pods(t *testing.T, role, field string) []string {
	t.Helper()
	out := kubectl(t, "get", "pods", "-l", "app.kubernetes.io/component="+role, "-o", "jsonpath={.items[*]"+field+"}")
	return slices.Sorted(strings.FieldsSeq(out))
}

// clusterStatus is the output of `postern status`.
type clusterStatus struct {
	Leader string
	Nodes  []struct {
		ID, Role, Problem string
		Reachable         bool
	}
	Places []struct{ ID, Kind, State string }
}

// healthy returns an error unless that many nodes vote, all places are ready, and exactly the given edges are registered.
func (s clusterStatus) healthy(nodes int, edges []string) error {
	voters := 0
	for _, node := range s.Nodes {
		if node.Reachable && node.Problem == "" && (node.Role == "leader" || node.Role == "follower") {
			voters++
		}
	}
	if voters != nodes || len(s.Nodes) != nodes {
		return fmt.Errorf("the nodes are %+v, want %d healthy voters", s.Nodes, nodes)
	}
	var registered []string
	for _, place := range s.Places {
		if place.State != "ready" {
			return fmt.Errorf("the place %s is %s, want ready", place.ID, place.State)
		}
		if place.Kind == "edge" {
			registered = append(registered, place.ID)
		}
	}
	slices.Sort(registered)
	if !slices.Equal(registered, edges) {
		return fmt.Errorf("the registered edges are %v, want the pods %v", registered, edges)
	}
	return nil
}

// settle waits until Kubernetes and Postern agree on a healthy cluster of three nodes and that many edges, and returns the leader.
func settle(t *testing.T, edges int) string {
	t.Helper()
	return settleNodes(t, 3, edges)
}

func settleNodes(t *testing.T, nodes, edges int) string {
	t.Helper()
	var status clusterStatus
	eventually(t, func() error {
		for role, want := range map[string]int{"node": nodes, "edge": edges, "dns": 2} {
			ready := pods(t, role, ".status.containerStatuses[0].ready")
			if len(ready) != want || slices.Contains(ready, "false") {
				return fmt.Errorf("the readiness of the %s pods is %v, want %d ready pods", role, ready, want)
			}
		}
		out, err := try("", inPod("/postern", "status", "-o", "json")...)
		if err != nil {
			return err
		}
		status = clusterStatus{}
		check(t, json.Unmarshal([]byte(out), &status))
		return status.healthy(nodes, pods(t, "edge", ".metadata.name"))
	})
	run(t, inPod("/postern", "wait", "--latest", "--timeout", "2m")...)
	return status.Leader
}
