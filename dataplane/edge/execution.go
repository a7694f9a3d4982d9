package edge

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/stagelog"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// maxAccess limits the length of an access log line, in bytes. A log format can repeat client input many
// times.
const maxAccess = 256 << 10

// maxEvent is the length, in bytes, at which AWS truncates a line of an execution log.
const maxEvent = 1024

// tell writes the logs of a request after the response has been sent.
func (e *Edge) tell(q *request) {
	logs := q.stage.Logs
	r := &edgev1.LoggedRequest{
		Id:           q.requestID,
		TimeUnixNano: q.time.UnixNano(),
		Method:       strings.Clone(q.head.Method),
		Path:         strings.Clone(q.path),
		Status:       uint32(q.out.status),
	}
	if q.method != nil && q.method.LogLevel != stagelog.Off {
		x := execution{
			q:      q,
			into:   r,
			log:    logs.ExecutionName,
			errors: q.method.LogLevel == stagelog.Error,
			at:     q.time,
			hide:   stagelog.Hider(q.secrets()),
		}
		x.write()
	}
	if logs.Access != nil {
		line := logs.Access.Append(nil, q.LogValue)
		if len(line) > maxAccess {
			line = append(line[:maxAccess:maxAccess], " [TRUNCATED]"...)
		}
		r.Lines = append(r.Lines, &edgev1.LogLine{
			TimeUnixNano: e.cfg.Now().UnixNano(),
			Log:          logs.AccessName,
			Access:       true,
			Text:         strings.ToValidUTF8(string(line), "\uFFFD"),
		})
	}
	if len(r.Lines) > 0 {
		e.logs.Add(q.api.ID, q.stage.Name, r)
	}
}

// secrets returns the values that must be masked wherever they appear in a log.
func (q *request) secrets() []string {
	found := []string{q.apiKey}
	headers := []http.Header{q.head.Header}
	if q.record != nil {
		headers = append(headers, q.record.backend.Request, q.record.asked.call.Request)
	}
	for _, header := range headers {
		for _, name := range secretHeaders {
			found = append(found, header[name]...)
		}
	}
	return found
}

var secretHeaders = []string{"Authorization", "Proxy-Authorization", "X-Api-Key", "X-Amz-Security-Token"}

// execution writes the execution log of a request, using AWS's wording.
type execution struct {
	q    *request
	into *edgev1.LoggedRequest
	log  string
	// errors is true if only errors are logged.
	errors bool
	at     time.Time
	hide   *strings.Replacer
}

func (x *execution) write() {
	q := x.q
	stage := q.stage.APIID + "/" + q.stage.Name
	x.info("Extended Request Id: %s", q.extendedID)
	x.authorizer()
	if q.refused == allowed || q.refused >= noAPIKey {
		key := stagelog.Hide(q.apiKey)
		x.info("Verifying Usage Plan for request: %s. API Key: %s API Stage: %s", q.requestID, key, stage)
		method := q.head.Method + " " + q.method.ResourcePath
		switch {
		case q.refused == noAPIKey:
			x.failure("API Key %s not authorized because method '%s' requires API Key and API Key is not associated with a Usage Plan for API Stage %s: %s",
				key, method, stage, q.reason)
		case q.refused == throttled:
			x.failure("%s", x.throttled())
		case q.refused == quotaUsed:
			reason := cmp.Or(q.reason, refusals[quotaUsed].reason)
			x.failure("Usage Plan check failed for API Key %s and API Stage %s: %s", key, stage, reason)
		case !q.method.NeedsKey:
			x.info("API Key %s authorized because method '%s' does not require API Key. Request will not contribute to throttle or quota limits",
				key, method)
			x.info("Usage Plan check succeeded for API Key %s and API Stage %s", key, stage)
		default:
			x.info("Usage Plan check succeeded for API Key %s and API Stage %s", key, stage)
		}
	}
	switch {
	case q.outgoing.Integration != nil:
		x.call()
	case q.refused > quotaUsed:
		// The request passed the rate limits and quota, but a later check, such as a request validator,
		// refused it.
		x.failure("%s", x.why())
	}
	x.end()
}

// throttled returns the log message for a throttled request. The message says whether the limit of the API
// key, the account or the method was reached.
func (x *execution) throttled() string {
	q := x.q
	text := fmt.Sprintf("throttle limit exceeded for RestApi %s, Stage %s, Resource %s, HttpMethod %s",
		q.stage.APIID, q.stage.Name, q.method.ResourceID, q.head.Method)
	switch {
	case q.client.Plan != nil && q.reason != "":
		return "Key " + text + ": " + q.reason
	case q.reason != "":
		return "Account " + text + ": " + q.reason
	}
	if l := q.method.Limit; l != nil {
		text += fmt.Sprintf(". Limit: %.2f Burst: %d", l.Rate, l.Burst)
	}
	return "Method " + text
}

// authorizer logs the call of a Lambda authorizer, or the reason why a policy refused the request.
func (x *execution) authorizer() {
	q := x.q
	if q.record.asked.done {
		x.info("Starting authorizer: %s for request: %s", q.method.Authorizer.ID, q.requestID)
		if q.refused == unauthorized {
			x.failure("Unauthorized request: %s", q.requestID)
			return
		}
	}
	switch {
	case q.refused != allowed && q.refused < noAPIKey:
		x.failure("%s", strings.TrimSuffix("Execution failed: "+refusals[q.refused].reason+": "+q.detail(), ": "))
	case q.record.asked.done:
		x.info("Successfully completed authorizer execution")
	}
}

// call logs the call of the integration.
func (x *execution) call() {
	q := x.q
	b := &q.record.backend
	x.info("Starting execution for request: %s", q.requestID)
	x.info("HTTP Method: %s, Resource Path: %s", q.head.Method, cmp.Or(q.rest, "/"))
	body := q.outgoing.Input.Body
	if len(body) == 0 {
		body = q.record.received
	}
	x.data("Method request path: %s", pairs(q.pathParameters()))
	query, _ := url.ParseQuery(q.head.URL.RawQuery)
	x.data("Method request query string: %s", pairs(query))
	headers := maps.Clone(q.head.Header)
	headers["Host"] = []string{q.head.Host}
	x.data("Method request headers: %s", pairs(headers))
	x.data("Method request body before transformations: %s", body)
	if !b.Sent.IsZero() {
		x.at = q.time.Add(b.Sent.Sub(q.record.began))
		if len(b.RequestBody) > 0 {
			body = b.RequestBody
		}
		x.data("Endpoint request URI: %s", b.URI)
		x.data("Endpoint request headers: %s", pairs(b.Request))
		x.data("Endpoint request body after transformations: %s", body)
		x.data("Sending request to %s", b.URI)
		x.at = x.at.Add(b.Latency)
		if b.Status != 0 {
			x.data("Received response. Status: %d, Integration latency: %d ms", b.Status, b.Latency.Milliseconds())
			x.data("Endpoint response headers: %s", pairs(b.Response))
			x.data("Endpoint response body before transformations: %s", b.ResponseBody)
		}
	}
	if q.refused == allowed && q.reason != "" {
		x.failure("Execution failed: the response broke off: %s", q.reason)
		return
	}
	if q.refused == allowed {
		x.data("Method response body after transformations: %s", q.record.answered)
		x.data("Method response headers: %s", pairs(q.out.Header()))
		x.info("Successfully completed execution")
		return
	}
	x.failure("%s", x.why())
}

// malformed is the message that AWS logs for an invalid Lambda proxy response. AWS's own message does not
// say what is wrong with the response.
const malformed = "Execution failed due to configuration error: Malformed Lambda proxy response: "

// why returns the reason why the integration did not respond.
func (x *execution) why() string {
	q := x.q
	reason := cmp.Or(q.detail(), refusals[q.refused].reason)
	switch q.refused {
	case backendTimeout:
		return "Execution failed due to a timeout error"
	case backendNetwork:
		return "Execution failed due to a network error communicating with endpoint: " + reason
	case functionFailed, functionMalformed:
		if why, ok := strings.CutPrefix(reason, mapping.ErrMalformed.Error()+": "); ok {
			return malformed + why
		}
		if message, failed := strings.CutPrefix(reason, mapping.ErrFunction.Error()+": "); failed {
			return fmt.Sprintf("Lambda execution failed with status %d due to customer function error: %s. Lambda request id: %s",
				q.record.backend.Status, message, endpointRequestID(q.outgoing.Answered))
		}
		return "Execution failed due to configuration error: " + reason
	case misconfigured, responseTooLong:
		return "Execution failed due to configuration error: " + reason
	}
	return "Execution failed: " + reason
}

// end writes the final status and the request's IDs to the execution log.
func (x *execution) end() {
	q := x.q
	x.at = q.time.Add(time.Since(q.record.began))
	if q.refused != allowed {
		x.failure("Gateway response type: %s with status code: %d", cmp.Or(refusals[q.refused].kind, "DEFAULT_4XX"), q.out.status)
		x.failure("Method completed with status: %d", q.out.status)
	} else {
		x.info("Method completed with status: %d", q.out.status)
	}
	if id := endpointRequestID(q.outgoing.Answered); id != "" {
		x.info("AWS Integration Endpoint RequestId : %s", id)
	}
	if q.outgoing.TraceID != "" {
		x.info("X-ray Tracing ID : %s", q.outgoing.TraceID)
	}
}

// failure, info and data each add a line to the execution log. failure writes if the logging level is ERROR
// or INFO, and info only if it is INFO. data writes only for methods that log headers and bodies.
func (x *execution) failure(format string, args ...any) { x.line(fmt.Sprintf(format, args...)) }

func (x *execution) info(format string, args ...any) {
	if !x.errors {
		x.line(fmt.Sprintf(format, args...))
	}
}

func (x *execution) data(format string, args ...any) {
	if x.q.method.LogsData {
		x.line(fmt.Sprintf(format, args...))
	}
}

func (x *execution) line(text string) {
	text = x.hide.Replace(text)
	if len(text) > maxEvent {
		end := maxEvent
		for end > 0 && !utf8.RuneStart(text[end]) {
			end--
		}
		text = text[:end] + " [TRUNCATED]"
	}
	x.into.Lines = append(x.into.Lines, &edgev1.LogLine{
		TimeUnixNano: x.at.UnixNano(), Log: x.log, Text: strings.ToValidUTF8("("+x.q.requestID+") "+text, "\uFFFD"),
	})
}

func (q *request) pathParameters() map[string][]string {
	out := make(map[string][]string, q.params.Len())
	for i := range q.params.Len() {
		name, raw := q.params.At(i)
		out[name] = []string{raw}
	}
	return out
}

// pairs writes names and values as AWS's logs do, such as {q=koa, x=1, 2}.
func pairs(m map[string][]string) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if len(m[name]) == 0 {
			// Skip a header without values. It is never sent, and exists only to stop net/http from adding
			// a default value.
			continue
		}
		if b.Len() > 0 {
			b.WriteString(", ")
		}
		values := m[name]
		if slices.Contains(secretHeaders, name) {
			values = slices.Clone(values)
			for i := range values {
				values[i] = stagelog.Hide(values[i])
			}
		}
		b.WriteString(name + "=" + strings.Join(values, ", "))
	}
	return "{" + b.String() + "}"
}
