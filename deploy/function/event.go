package function

import (
	"encoding/json"
	"sync"
	"time"

	"github.com/google/uuid"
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
}

func newEvent(c Call) *event {
	return &event{Call: c, id: uuid.NewString(), result: make(chan Result, 1)}
}

// end delivers the result to the caller. Only the first result counts.
func (e *event) end(r Result) { e.once.Do(func() { e.result <- r }) }

// failed returns an error object in Lambda's format.
func failed(kind, text string) []byte {
	// Encoding a struct of strings cannot fail.
	b, _ := json.Marshal(struct {
		Type    string `json:"errorType"`
		Message string `json:"errorMessage"`
	}{kind, text})
	return b
}
