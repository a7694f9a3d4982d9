package kubernetes

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// keepLogs links the log of each of the release's containers into the returned directory, until the test ends. The
// links outlive the pods, whose logs the kubelet deletes.
func keepLogs(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/var/log", "kept-")
	check(t, err)
	go func() {
		for t.Context().Err() == nil {
			// The pattern is valid, and Link fails only for a log that is already linked or gone.
			files, _ := filepath.Glob("/var/log/pods/postern_*/*/*.log")
			for _, file := range files {
				name := strings.TrimPrefix(file, "/var/log/pods/postern_")
				_ = os.Link(file, filepath.Join(dir, strings.ReplaceAll(name, "/", "_")))
			}
			time.Sleep(100 * time.Millisecond)
		}
	}()
	return dir
}

// readLogs returns the logs that keepLogs has kept, under names that start with the pod's name.
func readLogs(t *testing.T, dir string) map[string]string {
	t.Helper()
	files, err := os.ReadDir(dir)
	check(t, err)
	logs := map[string]string{}
	for _, file := range files {
		data, err := os.ReadFile(filepath.Join(dir, file.Name()))
		check(t, err)
		logs[file.Name()] = string(data)
	}
	return logs
}

// diagnose prints the end of each log and the state of the pods, which disappear with Kubernetes.
func diagnose(t *testing.T, dir string) {
	logs := readLogs(t, dir)
	for _, name := range slices.Sorted(maps.Keys(logs)) {
		lines := strings.Split(logs[name], "\n")
		t.Logf("%s:\n%s", name, strings.Join(lines[max(0, len(lines)-30):], "\n"))
	}
	t.Log(kubectl(t, "get", "pods", "-A", "-o", "wide"))
	t.Log(kubectl(t, "get", "events", "-A", "--field-selector", "type=Warning"))
}
