package calibrate

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// kernelFault is the kernel's counterpart of an injected fault. In its commands, DISK stands for a file system that holds only
// the data of one process, and PORT for the port of the edge.
type kernelFault struct {
	injected string
	// dataDir is the directory at which DISK is mounted.
	dataDir    string
	begin, end string
}

const fillDisk = "cat /dev/zero > DISK/filler || true; sync DISK; cat /dev/zero > DISK/filler2 || true"

// kernelFaults omits the faults that the manual describes as different from the kernel's.
var kernelFaults = []kernelFault{
	{"disk n1 hang", "nodes", "fsfreeze --freeze DISK", "fsfreeze --unfreeze DISK"},
	{"disk edge1 hang", "edges", "fsfreeze --freeze DISK", "fsfreeze --unfreeze DISK"},
	{"disk edge1 full", "edges", fillDisk, "rm DISK/filler*"},
	{"links clients edges blackhole", "", "iptables -A INPUT -p tcp --dport PORT -j DROP", "iptables -F"},
}

// outcome is what one request of the client got.
type outcome struct {
	err          error
	milliseconds float64
}

func (o outcome) String() string {
	if o.err != nil {
		return fmt.Sprintf("failed in %.0f ms (%.30s)", o.milliseconds, o.err)
	}
	return fmt.Sprintf("succeeded in %.0f ms", o.milliseconds)
}

var comparedGroups = []string{writes, apiCalls, queries}

func outcomesOf(client *Client) (all []outcome) {
	for _, group := range comparedGroups {
		began := time.Now()
		err := requestOf(client, group)()
		all = append(all, outcome{err, 1000 * time.Since(began).Seconds()})
	}
	return all
}

func TestCalibrateAgainstKernel(t *testing.T) {
	if !runsIsolated(t) {
		return
	}
	l := newLab(t)
	for _, f := range kernelFaults {
		runIfSelected(t, "kernel: "+f.injected, func(t *testing.T) {
			want := l.outcomesUnderKernel(t, f)
			got := l.outcomesUnderInjection(t, f)
			for i, group := range comparedGroups {
				if (got[i].err == nil) != (want[i].err == nil) || !areClose(got[i].milliseconds, want[i].milliseconds) {
					t.Errorf("%s: the request %v under the injected fault, but %v under the kernel's", group, got[i], want[i])
				}
			}
		})
	}
}

func (l lab) outcomesUnderInjection(t *testing.T, f kernelFault) []outcome {
	dir := t.TempDir()
	client, _ := l.startCluster(t, dir, "--nodes", "1", "--edges", "1")
	l.command(t, "fault", "add", "--dir", dir, "--for", "1m", f.injected)
	defer l.command(t, "fault", "clear", "--dir", dir, "--all")
	return outcomesOf(client)
}

func (l lab) outcomesUnderKernel(t *testing.T, f kernelFault) []outcome {
	runOrSkip := func(command string) {
		if err := shell(command); err != nil {
			t.Skipf("this machine does not permit the fault: %v", err)
		}
	}
	dir := t.TempDir()
	disk := filepath.Join(dir, "data", f.dataDir)
	if f.dataDir != "" {
		// A new cluster needs an empty directory, so its data moves afterwards.
		l.command(t, "cluster", "up", "--dir", dir, "--ports", "auto", "--nodes", "1", "--edges", "1", "--dns-profile", "instant")
		l.command(t, "cluster", "down", "--dir", dir)
		image := filepath.Join(t.TempDir(), "image")
		runOrSkip(fmt.Sprintf("mkfs.ext4 -q -m 0 -d %[2]q %[1]q 256M; mount -o loop %[1]q %[2]q; rmdir %[2]q/lost+found", image, disk))
		t.Cleanup(func() { must(t, shell(fmt.Sprintf("umount --lazy %q", disk))) })
	}
	client, _ := l.startCluster(t, dir, "--nodes", "1", "--edges", "1")
	values := strings.NewReplacer("DISK", strconv.Quote(disk), "PORT", strconv.Itoa(client.addresses.EdgePort))
	runOrSkip(values.Replace(f.begin))
	defer func() { must(t, shell(values.Replace(f.end))) }()
	return outcomesOf(client)
}
