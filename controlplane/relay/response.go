package relay

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"github.com/posternhq/postern/dataplane/integration"
)

// response is a service's response in memory. It implements http.ResponseWriter.
type response struct {
	status int
	header http.Header
	body   bytes.Buffer
	// tooLarge is true if the body exceeded integration.MaxBody, and is therefore incomplete.
	tooLarge bool
}

var errTooLarge = errors.New("the response is too large")

func newResponse(status int) *response { return &response{status: status, header: http.Header{}} }

func (w *response) Header() http.Header    { return w.header }
func (w *response) WriteHeader(status int) { w.status = status }

func (w *response) Write(p []byte) (int, error) {
	if w.body.Len()+len(p) > integration.MaxBody {
		w.tooLarge = true
		return 0, errTooLarge
	}
	return w.body.Write(p)
}

// fetch sends a request to another server and stores the response in w.
func (w *response) fetch(transport http.RoundTripper, out *http.Request) error {
	res, err := transport.RoundTrip(out)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	w.status = res.StatusCode
	w.header = res.Header
	if _, err := io.Copy(w, res.Body); err != nil && !w.tooLarge {
		return fmt.Errorf("the server of other services broke off its response: %w", err)
	}
	return nil
}

// replace sets the body and its content type, and returns w.
func (w *response) replace(contentType string, body []byte) *response {
	w.header.Set("Content-Type", contentType)
	w.body.Reset()
	w.body.Write(body)
	return w
}

// encode returns the JSON form of a value that consists of JSON's own types.
func encode(v any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	// Encoding such a value into memory cannot fail.
	_ = encoder.Encode(v)
	return bytes.TrimSpace(b.Bytes())
}

func escapeXML(text string) string {
	var b strings.Builder
	// Writing to memory cannot fail.
	_ = xml.EscapeText(&b, []byte(text))
	return b.String()
}

// accessDenied returns the service's response to a caller without permission.
func (q *request) accessDenied(message string) *response {
	switch {
	case q.service.ID == "dynamodb":
		return q.failure(http.StatusBadRequest, "com.amazon.coral.service#AccessDeniedException", message)
	case q.service.ID == "sns":
		return q.failure(http.StatusForbidden, "AuthorizationError", message)
	case q.protocol == jsonProtocol, q.service.ID == "ssm":
		return q.failure(http.StatusBadRequest, "AccessDeniedException", message)
	case q.service.Protocol == "rest-json":
		return q.failure(http.StatusForbidden, "AccessDeniedException", message)
	}
	return q.failure(http.StatusForbidden, "AccessDenied", message)
}

// unknownOperation returns the service's response to a request that names no operation.
func (q *request) unknownOperation() *response {
	const code = "UnknownOperationException"
	switch q.protocol {
	case jsonProtocol:
		return q.failure(http.StatusBadRequest, code, "The request names no operation: map the header X-Amz-Target")
	case queryProtocol:
		return q.failure(http.StatusNotFound, code, "The request has no Action: a form body needs the Content-Type "+formType)
	}
	return q.failure(http.StatusNotFound, code, "The service has no operation with this method and path")
}

// failure returns an error response in the request's protocol.
func (q *request) failure(status int, code, message string) *response {
	w := newResponse(status)
	id := uuid.NewString()
	w.header.Set("X-Amzn-Requestid", id)
	details := "<Code>" + escapeXML(code) + "</Code><Message>" + escapeXML(message) + "</Message>"
	switch {
	case q.protocol == queryProtocol && q.wantsJSON:
		body := object{"Error": object{"Code": code, "Message": message, "Type": "Sender"}, "RequestId": id}
		return w.replace("application/json", encode(body))
	case q.protocol == queryProtocol:
		body := "<ErrorResponse><Error><Type>Sender</Type>" + details + "</Error><RequestId>" + id + "</RequestId></ErrorResponse>"
		return w.replace("text/xml", []byte(body))
	case q.service.Protocol == "rest-xml":
		return w.replace("application/xml", []byte(xml.Header+"<Error>"+details+"<RequestId>"+id+"</RequestId></Error>"))
	}
	return w.replace("application/x-amz-json-1.0", encode(object{"__type": code, "Message": message}))
}
