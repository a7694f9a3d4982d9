package load

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/machine"
	"github.com/posternhq/postern/internal/sched"
)

// machineSampleInterval is the interval between two measurements, which are very cheap.
const machineSampleInterval = 500 * time.Millisecond

// recordMachineLoad records this machine's load, so that a reader can distinguish the effects of a fault from
// overload.
func recordMachineLoad(ctx context.Context, record *history.Recorder) {
	f, err := os.CreateTemp("", "postern-sync-")
	if err != nil {
		return
	}
	defer os.Remove(f.Name())
	defer f.Close()
	say := func(measure string, value float64) {
		record.AddEvent(history.Line{Kind: history.Machine, Key: measure, Value: strconv.FormatFloat(value, 'f', 2, 64)})
	}
	busy, all := readCPUTicks()
	for {
		runnable, known := sustainedRunnable(ctx, machine.RunnablePerCPU)
		if ctx.Err() != nil {
			return
		}
		nowBusy, nowAll := readCPUTicks()
		if nowAll > all {
			say(history.Busy, 100*float64(nowBusy-busy)/float64(nowAll-all))
		}
		busy, all = nowBusy, nowAll
		if known {
			say(history.Load, runnable)
		}
		began := time.Now()
		if _, err := f.WriteAt([]byte{1}, 0); err == nil && f.Sync() == nil {
			say(history.Sync, float64(time.Since(began).Microseconds())/1000)
		}
	}
}

// sustainedRunnable spends about one interval on several readings, and returns their lower quartile. A write wakes all processes
// for a moment, so half of the readings can be high on a machine that is idle for half of the time.
func sustainedRunnable(ctx context.Context, read func() (float64, bool)) (threads float64, known bool) {
	const count = 7
	const pause = machineSampleInterval / count
	readings := make([]float64, count)
	for i := range readings {
		// A fixed pause would keep step with the load, and meet the same burst of work every time.
		if !sched.Sleep(ctx, pause/2+rand.N(pause)) {
			return 0, false
		}
		readings[i], known = read()
	}
	slices.Sort(readings)
	return readings[count/4], known
}

// readCPUTicks returns the busy ticks and the total ticks of all CPUs.
func readCPUTicks() (busy, all int64) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0
	}
	line, _, _ := bytes.Cut(text, []byte{'\n'})
	for i, field := range strings.Fields(string(line)) {
		ticks, err := strconv.ParseInt(field, 10, 64)
		// The later fields are guest time, which is already included in user time.
		if err != nil || i > 8 {
			continue
		}
		all += ticks
		// Fields 4 and 5 are idle and iowait.
		if i != 4 && i != 5 {
			busy += ticks
		}
	}
	return busy, all
}
