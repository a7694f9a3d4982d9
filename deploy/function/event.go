package function

import (
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/posternhq/postern/internal/fairshare"
)

// event is an invocation that is queued or being handled by a process.
type event struct {
	Call
	id       string
	began    time.Time
	deadline time.Time
	timer    *time.Timer
	once     sync.Once
	result   chan Result
	// async is true if no caller waits for the result.
	async bool
	// initDuration is the time that the process took to start, if this is its first event.
	initDuration time.Duration
	// workBefore is the work that the process had done when it got the event, or nil.
	workBefore *Work
	// position is the event's position in the queue, and waited is the time that Line.Next has returned for the event. Host.mu
	// guards both.
	position fairshare.Position
	waited   time.Duration
	// isWithinLimit is true if the function's pending events did not exceed its limit on processes when this event was queued.
	// Such an event waits only for a process to start. Host.mu guards the field.
	isWithinLimit bool
	// onResult is called when the event has its result.
	onResult func()
}

func newEvent(c Call) *event {
	if c.TraceID == "" {
		random := uuid.New()
		c.TraceID = fmt.Sprintf("Root=1-%08x-%x;Parent=%x;Sampled=0", time.Now().Unix(), random[:12], random[8:])
	}
	return &event{Call: c, id: uuid.NewString(), result: make(chan Result, 1)}
}

// deliverResult delivers the result to the caller. Only the first result counts.
func (e *event) deliverResult(r Result) {
	e.once.Do(func() {
		e.onResult()
		e.result <- r
	})
}

// errorPayload returns an error object in Lambda's format.
func errorPayload(kind, text string) []byte {
	// Encoding a struct of strings cannot fail.
	b, _ := json.Marshal(struct {
		Type    string `json:"errorType"`
		Message string `json:"errorMessage"`
	}{kind, text})
	return b
}
