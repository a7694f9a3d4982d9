package function

import (
	"encoding/json"
	"runtime"
	"testing"

	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/test/poll"
)

// More processes would only slow down handlers that compute. Once those handlers wait instead, the function scales out.
func TestFunctionDoesNotScaleBeyondTheCPU(t *testing.T) {
	const calls = 30
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	computed, finish := newGate(t), newGate(t)
	_, h := serve(t, nil)
	payload, _ := json.Marshal(order{Spin: string(computed), Until: string(finish)})
	for range calls {
		e := newEvent(Call{Payload: payload})
		e.async = true
		if err := h.enqueue(e); err != nil {
			t.Fatal(err)
		}
	}
	poll.Until(t, "the CPU limits the function", func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		_, setting := h.limit()
		return setting == requestclass.LimitOfCPU && h.countStarting() == 0 && h.queue.Len() > 0
	})
	computed.open(t)
	awaitCounts(t, h, calls, 0)
	finish.open(t)
}
