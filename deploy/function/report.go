package function

import (
	"encoding/json"
	"fmt"
	"math"
	"time"
)

// Report says how an event ended.
type Report struct {
	RequestID string
	Duration  time.Duration
	// Memory is the process's memory use in bytes, or 0 if it is unknown.
	Memory int64
	// MemorySize is Config.MemorySize.
	MemorySize int32
	// Failure is the error object of a failed event, nil if the function answered.
	Failure []byte
}

// String returns the report as log lines, in the format that tools parse.
func (r Report) String() (text string) {
	if r.Failure != nil {
		var failure struct{ ErrorType, ErrorMessage string }
		// The failure need not be JSON, so the error is ignored.
		_ = json.Unmarshal(r.Failure, &failure)
		text = fmt.Sprintf("[ERROR] %s: %s\n", failure.ErrorType, failure.ErrorMessage)
	}
	if r.RequestID != "" {
		ms := float64(r.Duration) / float64(time.Millisecond)
		const mb = 1 << 20
		text += fmt.Sprintf("REPORT RequestId: %s\tDuration: %.2f ms\tBilled Duration: %.0f ms\tMemory Size: %d MB\tMax Memory Used: %d MB\t\n",
			r.RequestID, ms, math.Ceil(ms), r.MemorySize, (r.Memory+mb-1)/mb)
	}
	return text
}
