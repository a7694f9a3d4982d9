package function

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/lambda"
)

// ServeHTTP answers Lambda's Invoke API for this function.
func (h *Host) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	name, operation, ok := lambda.ParsePath(r.URL.EscapedPath())
	switch {
	case !ok || r.Method != http.MethodPost:
		WriteError(w, http.StatusNotFound, "ResourceNotFoundException", "only POST /2015-03-31/functions/NAME/invocations is served")
		return
	case nameOf(name) != h.cfg.Name && name != "function":
		// The name "function" is accepted too, because clients of Lambda's container image emulator always
		// use it.
		WriteError(w, http.StatusNotFound, "ResourceNotFoundException", "Function not found: "+name+"; this is "+h.cfg.Name)
		return
	}
	payload, err := io.ReadAll(http.MaxBytesReader(w, r.Body, lambda.MaxPayload))
	if err != nil {
		WriteError(w, http.StatusRequestEntityTooLarge, "RequestTooLargeException",
			fmt.Sprintf("Request must be smaller than %d bytes for the InvokeFunction operation", lambda.MaxPayload))
		return
	}
	if len(payload) == 0 {
		payload = []byte("{}")
	}
	if mistake := describeJSONError(payload); mistake != "" {
		WriteError(w, http.StatusBadRequest, "InvalidRequestContentException", mistake)
		return
	}
	clientContext, err := decodeClientContext(r.Header.Get("X-Amz-Client-Context"))
	if err != nil {
		WriteError(w, http.StatusBadRequest, "InvalidRequestContentException", "Client context must be a valid Base64-encoded JSON object.")
		return
	}
	call := Call{
		Payload:       payload,
		ARN:           functionARN(name),
		TraceID:       r.Header.Get("X-Amzn-Trace-Id"),
		ClientContext: clientContext,
	}
	call.Tail = r.Header.Get("X-Amz-Log-Type") == "Tail"
	switch r.Header.Get("X-Amz-Invocation-Type") {
	case "DryRun":
		w.WriteHeader(http.StatusNoContent)
	case "Event":
		// Nobody waits for the answer, and a call that failed is not repeated.
		e := newEvent(call)
		e.async = true
		if err := h.enqueue(e); err != nil {
			WriteError(w, http.StatusServiceUnavailable, "ServiceException", err.Error())
			return
		}
		w.WriteHeader(http.StatusAccepted)
	default:
		if operation == lambda.InvokeWithResponseStream {
			h.invokeWithStream(w, r, call)
			return
		}
		h.serveInvoke(w, r, call)
	}
}

// decodeClientContext converts the header X-Amz-Client-Context to the JSON that the Runtime API passes on.
func decodeClientContext(header string) (string, error) {
	if header == "" {
		return "", nil
	}
	text, err := base64.StdEncoding.DecodeString(header)
	if err != nil {
		return "", err
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		return "", err
	}
	if !bytes.HasPrefix(compact.Bytes(), []byte("{")) {
		return "", errors.New("the client context is not a JSON object")
	}
	return compact.String(), nil
}

func (h *Host) serveInvoke(w http.ResponseWriter, r *http.Request, call Call) {
	began := time.Now()
	result, err := h.Invoke(r.Context(), call)
	reportWaits(w, began)
	switch {
	case errors.Is(err, ErrClosed):
		WriteError(w, http.StatusServiceUnavailable, "ServiceException", err.Error())
		return
	case errors.Is(err, ErrZoneLost):
		WriteError(w, http.StatusInternalServerError, "ServiceException", err.Error())
		return
	case err != nil:
		// The client has disconnected, so no response is needed.
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Amz-Executed-Version", h.cfg.Version)
	if result.Log != nil {
		w.Header().Set("X-Amz-Log-Result", base64.StdEncoding.EncodeToString(result.Log))
	}
	if result.Failed {
		w.Header().Set("X-Amz-Function-Error", "Unhandled")
	}
	_, _ = w.Write(result.Payload)
}

func nameOf(function string) string {
	name, _ := lambda.Split(function)
	return name
}

// functionARN returns the ARN of a function that was called by a shorter name.
func functionARN(function string) string {
	if strings.HasPrefix(function, "arn:") {
		return function
	}
	return "arn:aws:lambda:us-west-2:123456789012:function:" + nameOf(function)
}

// WriteError writes an error response of Lambda's Invoke API. The text is in the JSON member "message", or
// "Message" for ResourceNotFoundException and ServiceException.
func WriteError(w http.ResponseWriter, status int, kind, text string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Amzn-Errortype", kind)
	w.WriteHeader(status)
	member := "message"
	if kind == "ResourceNotFoundException" || kind == "ServiceException" {
		member = "Message"
	}
	_ = json.NewEncoder(w).Encode(map[string]string{"Type": "User", member: text})
}
