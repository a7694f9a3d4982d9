package calibrate

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	// settleTime lets the nodes measure the mild fault.
	settleTime = 4 * time.Second
	// These limit the drawn durations of a severe fault.
	shortestSevereTime = 500 * time.Millisecond
	longestSevereTime  = 12 * time.Second
	// maxRepetitions limits how often a short fault is injected to fill longestSevereTime.
	maxRepetitions = 8
	// pairInterval is the time between two requests.
	pairInterval = 100 * time.Millisecond
	// afterTime is how long the requests continue after the severe fault.
	afterTime = 2 * time.Second
	// recoveryLimit is the time after which a recovery counts as infinite. It lets the backlog pass at 10 KB/s.
	recoveryLimit = 80 * time.Second
)

// pairRun is one cluster under one pair of faults. Its methods return errors, because two runs share a test.
type pairRun struct {
	pair
	binary, dir string
	addresses   Addresses
	client      *QuietClient
}

func (r *pairRun) postern(args ...string) ([]byte, error) {
	cmd := exec.Command(r.binary, args...)
	cmd.Env = append(os.Environ(), "POSTERN_CLUSTER_DIR="+r.dir, "POSTERN_API=http://"+r.addresses.API)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if err != nil {
		return output, fmt.Errorf("%s: %w: %s", cmd, err, &stderr)
	}
	return output, nil
}

func (r *pairRun) do(args ...string) error {
	_, err := r.postern(args...)
	return err
}

func (r *pairRun) addFault(text string, duration time.Duration) error {
	return r.do(slices.Concat([]string{"fault", "add", "--for", duration.String()}, strings.Fields(text))...)
}

// secondsUntil returns the time from began until a condition holds, which is infinite beyond recoveryLimit.
func secondsUntil(began time.Time, holds func() bool) float64 {
	for !holds() {
		if time.Since(began) > recoveryLimit {
			return math.Inf(1)
		}
		time.Sleep(2 * pairInterval)
	}
	return time.Since(began).Seconds()
}

func retry(attempt func() error) (err error) {
	secondsUntil(time.Now(), func() bool {
		err = attempt()
		return err == nil
	})
	return err
}

// starting keeps two clusters from choosing the same free ports.
var starting sync.Mutex

func (r *pairRun) start() error {
	starting.Lock()
	defer starting.Unlock()
	ready := r.dir + ".json"
	err := r.do("cluster", "up", "--nodes", fmt.Sprint(r.nodes), "--edges", "1", "--ports", "auto", "--dns-profile", "instant",
		"--ready-file", ready)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(ready)
	return cmp.Or(err, json.Unmarshal(data, &r.addresses))
}

// prepare starts the cluster, deploys the client's APIs, and gives the nodes their roles.
func (r *pairRun) prepare(backendURL string) (err error) {
	if err := r.start(); err != nil {
		return err
	}
	// While n1 leads, no node forwards the client's writes.
	if err := r.elect("n1"); err != nil {
		return err
	}
	if r.client, err = NewQuietClient(r.addresses, backendURL); err != nil {
		return err
	}
	if err := errors.Join(r.elect(r.leader), r.moveToUpstream(), r.awaitPlaces()); err != nil {
		return err
	}
	if r.client.IsRefused() {
		return errors.New("the client is refused before its revocation")
	}
	return r.client.Call()
}

func (r *pairRun) elect(node string) error {
	return retry(func() error { return r.do("admin", "transfer-leader", "--to", node) })
}

func (r *pairRun) awaitPlaces() error { return r.do("wait", "--latest", "--timeout", "15s") }

// moveToUpstream hides the other nodes from the edge and the DNS server until both have moved.
func (r *pairRun) moveToUpstream() error {
	others := slices.DeleteFunc(r.nodeNames(), func(name string) bool { return name == r.upstream })
	if err := r.addFault("links edge1,dns1 "+strings.Join(others, ",")+" cut", time.Hour); err != nil {
		return err
	}
	return errors.Join(retry(r.checkUpstream), r.do("fault", "clear"))
}

func (r *pairRun) checkUpstream() error {
	var status struct {
		Members []struct{ Name, Server string }
	}
	output, err := r.postern("cluster", "status", "-o", "json")
	if malformed := json.Unmarshal(output, &status); malformed != nil {
		return cmp.Or(err, malformed)
	}
	for _, m := range status.Members[r.nodes:] {
		if m.Server != r.upstream {
			return fmt.Errorf("%s follows %q instead of %s", m.Name, m.Server, r.upstream)
		}
	}
	return nil
}

// measure injects the faults into a prepared cluster.
func (r *pairRun) measure() (h harm, err error) {
	if err := r.addFault(r.mild, time.Hour); err != nil {
		return h, err
	}
	time.Sleep(settleTime)
	if err := r.addFault(r.severe, r.severeTime); err != nil {
		return h, err
	}
	began := time.Now()
	stopWrites := Repeat(pairInterval, r.client.Write)
	stopCalls := Repeat(pairInterval, r.client.Call)
	var group sync.WaitGroup
	// If the revocation never succeeds, the time until the refusal shows that.
	group.Go(func() { _ = retry(r.client.Revoke) })
	group.Go(func() { h[untilRefused] = secondsUntil(began, r.client.IsRefused) })

	err = r.repeatSevereFault()
	time.Sleep(afterTime)
	ended := time.Now()
	group.Go(func() { h[failedCalls] = stopCalls().ErrorPercent() })
	writes := stopWrites()
	h[failedWrites] = writes.ErrorPercent()
	h[untilWritesResume] = writes.LongestPause(began, ended).Seconds()
	h[untilCaughtUp] = r.awaitCatchUp(ended)
	group.Wait()
	return h, err
}

// repeatSevereFault waits for the end of the severe fault, and repeats a short fault, because its harm depends on the phase of
// periodic checks. The random pauses vary that phase.
func (r *pairRun) repeatSevereFault() error {
	time.Sleep(r.severeTime)
	for range min(longestSevereTime/r.severeTime, maxRepetitions) - 1 {
		time.Sleep(time.Second + rand.N(time.Second))
		if err := retry(func() error { return r.addFault(r.severe, r.severeTime) }); err != nil {
			return err
		}
		time.Sleep(r.severeTime)
	}
	return nil
}

// checkLedger ends the faults, and returns an error if the cluster lacks a write that it has acknowledged.
func (r *pairRun) checkLedger() error {
	if err := r.do("fault", "clear"); err != nil {
		return err
	}
	var lost []string
	err := retry(func() (err error) {
		lost, err = r.client.LostWrites()
		return err
	})
	if len(lost) > 0 {
		return fmt.Errorf("%s has lost %d acknowledged writes: %q", r.binary, len(lost), lost)
	}
	return err
}

var appliedIndex = regexp.MustCompile(`(?m)^postern_cluster_applied_index\S* (\d+)$`)

// awaitCatchUp returns the seconds until every member has what the foremost node has now.
func (r *pairRun) awaitCatchUp(began time.Time) float64 {
	goal := 0
	return secondsUntil(began, func() bool {
		// A node that does not respond is missing from the metrics.
		metrics, _ := readResponse(r.client.control.nodes.Get("http://" + r.addresses.Admin + "/metrics"))
		var applied []int
		for _, match := range appliedIndex.FindAllSubmatch(metrics, -1) {
			index, _ := strconv.Atoi(string(match[1]))
			applied = append(applied, index)
		}
		if len(applied) < r.nodes {
			return false
		}
		goal = cmp.Or(goal, slices.Max(applied))
		return slices.Min(applied) >= goal && r.awaitPlaces() == nil
	})
}
