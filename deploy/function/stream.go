package function

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/posternhq/postern/internal/aws/lambda"
)

// invokeWithStream serves InvokeWithResponseStream. The output passes through a pipe, so a slow client slows the function.
func (h *Host) invokeWithStream(w http.ResponseWriter, r *http.Request, call Call) {
	output, input := io.Pipe()
	defer output.Close()
	call.Output = input
	results := make(chan Result, 1)
	go func() {
		result, err := h.Invoke(r.Context(), call)
		if err != nil {
			result = Result{Payload: errorPayload("Runtime.ExitError", err.Error()), Failed: true}
		}
		results <- result
		_ = input.Close()
	}()
	w.Header().Set("X-Amz-Executed-Version", h.cfg.Version)
	// Report the waits of other calls in the last second, because the headers are sent before it is known whether this call
	// must wait.
	reportWaits(w, time.Now().Add(-time.Second))
	stream := lambda.NewStreamWriter(w)
	if _, err := io.Copy(stream, output); err != nil {
		// The client has disconnected.
		return
	}
	_ = stream.Complete(completionOf(<-results))
}

func completionOf(result Result) lambda.Completion {
	c := lambda.Completion{LogResult: result.Log}
	if result.Failed {
		var failure struct{ ErrorType string }
		// A runtime may describe its error in any format.
		_ = json.Unmarshal(result.Payload, &failure)
		c.ErrorCode = cmp.Or(failure.ErrorType, "Unhandled")
		c.ErrorDetails = string(result.Payload)
	}
	return c
}

// trailingError returns the error that a runtime has reported after the beginning of its response, or nil.
func trailingError(trailer http.Header) []byte {
	kind := trailer.Get("Lambda-Runtime-Function-Error-Type")
	if kind == "" {
		return nil
	}
	body, err := base64.StdEncoding.DecodeString(trailer.Get("Lambda-Runtime-Function-Error-Body"))
	if err != nil || len(body) == 0 {
		return errorPayload(kind, "the function failed while it streamed its response")
	}
	return body
}

// lossyWriter discards the data that its Writer rejects, because a function keeps running after its client has left.
type lossyWriter struct{ io.Writer }

func (w lossyWriter) Write(p []byte) (int, error) {
	_, _ = w.Writer.Write(p)
	return len(p), nil
}
