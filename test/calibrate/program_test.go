package calibrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// programLog summarizes the log that one of the clients in testdata keeps. Its times are seconds.
type programLog struct {
	requests, failed int
	// failing reaches from the start of the first failure to the end of the last.
	failing float64
	// latencies holds those of the successes.
	latencies []float64
}

func readProgramLog(t *testing.T, path string) (log programLog) {
	text, err := os.ReadFile(path)
	must(t, err)
	firstFailure := math.Inf(1)
	for line := range strings.Lines(string(text)) {
		var start, end float64
		var result string
		_, err := fmt.Sscan(line, &start, &end, &result)
		must(t, err)
		log.requests++
		if result == "ok" {
			log.latencies = append(log.latencies, end-start)
			continue
		}
		log.failed++
		firstFailure = min(firstFailure, start)
		log.failing = end - firstFailure
	}
	return log
}

// counts returns the words with which the answer must begin.
func (log programLog) counts() string {
	return fmt.Sprintf("%s of your %d requests failed", cmp.Or(strings.TrimPrefix(fmt.Sprint(log.failed), "0"), "None"), log.requests)
}

// slowMedian returns the median of the latencies that an injected delay explains.
func (log programLog) slowMedian() float64 {
	slow := slices.DeleteFunc(slices.Sorted(slices.Values(log.latencies)), func(latency float64) bool { return latency < 0.15 })
	if len(slow) == 0 {
		return 0
	}
	return slow[len(slow)/2]
}

// askAbout runs `chaos run` with arguments that end in a program. It returns the answer's first line and the program's log.
func (l lab) askAbout(t *testing.T, args ...string) (string, programLog) {
	dir := t.TempDir()
	log := filepath.Join(dir, "log")
	command := []string{"chaos", "run", "--nodes", "1", "--rate", "0", "-o", "json", "--out", filepath.Join(dir, "out")}
	result, err := clusters.Run(t.Context(), l.binary, slices.Concat(command, args, []string{"{{url}}", log})...)
	must(t, err)
	var printed struct{ Answer []string }
	if err := json.Unmarshal([]byte(result.Stdout), &printed); err != nil || len(printed.Answer) == 0 || result.Exit != 0 {
		t.Fatalf("the run has no answer: %v %+v", err, result)
	}
	return printed.Answer[0], readProgramLog(t, log)
}

// The program must start, and be counted, although no process of the cluster could help with either.
func TestProgramWithoutNodesAndEdges(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the client needs GNU date")
	}
	optional.Tool(t, "curl")
	answer, log := newLab(t).askAbout(t, "--fault", "process nodes,edges kill", "--for", "4s", "--", "sh", "testdata/client.sh")
	if !strings.HasPrefix(answer, log.counts()) || log.failed == 0 {
		t.Errorf("the answer is %q, want some failures and %q", answer, log.counts())
	}
}

func TestCalibratePrograms(t *testing.T) {
	if !runsIsolated(t) {
		return
	}
	l := newLab(t)
	runIfSelected(t, "calls apigateway quotas", func(t *testing.T) {
		// One of the 16 deployments in these four seconds may pass.
		answer, log := l.askAbout(t, "--fault", "calls apigateway quotas", "--for", "4s", "--interval", "250ms",
			"--", "sh", "testdata/deploy.sh")
		if !strings.HasPrefix(answer, log.counts()) || log.failed < 14 || log.failed > 16 {
			t.Errorf("the answer is %q, want about 15 failures and %q", answer, log.counts())
		}
	})
	goClient := filepath.Join(t.TempDir(), "goclient")
	must(t, shell("go build -o "+goClient+" ./testdata/goclient"))
	programs := map[string][]string{
		"curl":    {"--", "sh", "testdata/client.sh"},
		"urllib3": {"--persistent", "--", "python3", "testdata/client.py"},
		"fetch":   {"--persistent", "--", "node", "testdata/client.mjs"},
		"Go":      {"--persistent", "--", goClient},
	}
	for _, c := range []struct{ program, fault string }{
		{"urllib3", "process edges kill"},
		{"fetch", "process edges pause"},
		{"Go", "process nodes kill"},
		{"curl", "process dns kill"},
		{"curl", "links clients edges delay 100ms"},
		{"Go", "links clients edges blackhole"},
	} {
		runIfSelected(t, c.program+" under "+c.fault, func(t *testing.T) {
			t.Parallel()
			answer, log := l.askAbout(t, append([]string{"--fault", c.fault}, programs[c.program]...)...)
			t.Logf("%s The log has %d of %d, for %.2fs.", answer, log.failed, log.requests, log.failing)
			if !strings.HasPrefix(answer, log.counts()) {
				t.Errorf("want %q", log.counts())
			}
			if c.fault == "process nodes kill" && log.failed > 0 {
				t.Error("requests have failed that do not need the control plane")
			}
			checkStatedTime(t, answer, `failed, for `, log.failing)
			checkStatedTime(t, answer, `slowed from \S+ to `, log.slowMedian())
		})
	}
}

// checkStatedTime checks the time that follows a pattern in an answer, if there is one.
func checkStatedTime(t *testing.T, answer, pattern string, want float64) {
	match := regexp.MustCompile(pattern + `([\d.]+m?s)`).FindStringSubmatch(answer)
	if match == nil {
		return
	}
	got, err := time.ParseDuration(match[1])
	must(t, err)
	if !areClose(1000*got.Seconds(), 1000*want) {
		t.Errorf("the answer says %q, but the log has %.3fs", match[0], want)
	}
}
