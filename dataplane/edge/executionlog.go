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

	"github.com/posternhq/postern/dataplane/stagelog"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// maxAccessLogLine limits the length of an access log line, in bytes. A log format can repeat client input many
// times.
const maxAccessLogLine = 256 << 10

// maxExecutionLogLine is the length, in bytes, at which AWS truncates a line of an execution log.
const maxExecutionLogLine = 1024

// writeLogs writes the logs of a request after the response has been sent.
func (e *Edge) writeLogs(q *request) {
	logs := q.stage.Logs
	r := &edgev1.LoggedRequest{
		Id:           q.requestID,
		TimeUnixNano: q.time.UnixNano(),
		Method:       strings.Clone(q.httpRequest.Method),
		Path:         strings.Clone(q.path),
		Status:       uint32(q.out.status),
	}
	if q.method != nil && q.method.LogLevel != stagelog.Off {
		x := executionLog{
			q:          q,
			entry:      r,
			logName:    logs.ExecutionName,
			errorsOnly: q.method.LogLevel == stagelog.Error,
			at:         q.time,
			masker:     stagelog.Hider(q.secretsToMask()),
		}
		x.writeAll()
	}
	if logs.Access != nil {
		line := logs.Access.Append(nil, q.LogValue)
		if len(line) > maxAccessLogLine {
			line = append(line[:maxAccessLogLine:maxAccessLogLine], " [TRUNCATED]"...)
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

// secretsToMask returns the values that must be masked wherever they appear in a log.
func (q *request) secretsToMask() []string {
	found := []string{q.apiKey}
	headers := []http.Header{q.httpRequest.Header}
	if q.record != nil {
		headers = append(headers, q.record.backend.Request, q.record.authorizer.call.Request)
	}
	for _, header := range headers {
		for _, name := range secretHeaders {
			found = append(found, header[name]...)
		}
	}
	return found
}

var secretHeaders = []string{"Authorization", "Proxy-Authorization", "X-Api-Key", "X-Amz-Security-Token"}

// executionLog writes the execution log of a request, using AWS's wording.
type executionLog struct {
	q          *request
	entry      *edgev1.LoggedRequest
	logName    string
	errorsOnly bool
	at         time.Time
	masker     *strings.Replacer
}

func (x *executionLog) writeAll() {
	q := x.q
	stage := q.stage.APIID + "/" + q.stage.Name
	x.infof("Extended Request Id: %s", q.extendedID)
	x.logAuthorizer()
	if !q.leftAuthorizer && (q.refused == allowed || q.refused >= noAPIKey) {
		key := stagelog.Hide(q.apiKey)
		x.infof("Verifying Usage Plan for request: %s. API Key: %s API Stage: %s", q.requestID, key, stage)
		method := q.httpRequest.Method + " " + q.method.ResourcePath
		switch {
		case q.refused == noAPIKey:
			x.errorf("API Key %s not authorized because method '%s' requires API Key "+
				"and API Key is not associated with a Usage Plan for API Stage %s: %s",
				key, method, stage, q.reason)
		case q.refused == throttled:
			x.errorf("%s", x.throttleMessage())
		case q.refused == quotaExceeded:
			reason := cmp.Or(q.reason, refusals[quotaExceeded].reason)
			x.errorf("Usage Plan check failed for API Key %s and API Stage %s: %s", key, stage, reason)
		case !q.method.NeedsKey:
			x.infof("API Key %s authorized because method '%s' does not require API Key. "+
				"Request will not contribute to throttle or quota limits",
				key, method)
			x.infof("Usage Plan check succeeded for API Key %s and API Stage %s", key, stage)
		default:
			x.infof("Usage Plan check succeeded for API Key %s and API Stage %s", key, stage)
		}
	}
	switch {
	case q.leftAuthorizer:
		x.logDeparture("before the authorizer had responded")
	case q.outgoing.Integration != nil:
		x.logIntegrationCall()
	case q.refused > quotaExceeded:
		// The request passed the rate limits and quota, but a later check, such as a request validator,
		// refused it.
		x.logFailure(x.failureMessage())
	case q.hasClientLeft():
		x.logDeparture("before the integration was called")
	}
	x.logCompletion()
}

// logDeparture logs that the client has disconnected.
func (x *executionLog) logDeparture(when string) {
	if held := x.q.out.held; held != nil && held.wasAbandoned {
		when = fmt.Sprintf("while the fault %q delayed the response", held.fault)
	}
	x.logFailure("Execution failed: the client closed the connection " + when)
}

// throttleMessage returns the log message for a throttled request. The message says whether the limit of the API
// key, the account or the method was reached.
func (x *executionLog) throttleMessage() string {
	q := x.q
	text := fmt.Sprintf("throttle limit exceeded for RestApi %s, Stage %s, Resource %s, HttpMethod %s",
		q.stage.APIID, q.stage.Name, q.method.ResourceID, q.httpRequest.Method)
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

// logAuthorizer logs the call of a Lambda authorizer, or the reason why a policy refused the request.
func (x *executionLog) logAuthorizer() {
	q := x.q
	if q.record.authorizer.done {
		x.infof("Starting authorizer: %s for request: %s", q.method.Authorizer.ID, q.requestID)
		if q.refused == unauthorized {
			x.errorf("Unauthorized request: %s", q.requestID)
			return
		}
	}
	switch {
	case q.refused != allowed && q.refused < noAPIKey:
		x.logFailure(strings.TrimSuffix("Execution failed: "+refusals[q.refused].reason+": "+q.refusalDetail(), ": "))
	case q.record.authorizer.done:
		x.infof("Successfully completed authorizer execution")
	}
}

func (x *executionLog) logIntegrationCall() {
	q := x.q
	b := &q.record.backend
	x.infof("Starting execution for request: %s", q.requestID)
	x.infof("HTTP Method: %s, Resource Path: %s", q.httpRequest.Method, cmp.Or(q.pathAfterStage, "/"))
	body := b.InputBody
	if len(body) == 0 {
		body = q.record.requestBody
	}
	x.dataTracef("Method request path: %s", formatLogMap(q.pathParameters()))
	query, _ := url.ParseQuery(q.httpRequest.URL.RawQuery)
	x.dataTracef("Method request query string: %s", formatLogMap(query))
	headers := maps.Clone(q.httpRequest.Header)
	headers["Host"] = []string{q.httpRequest.Host}
	x.dataTracef("Method request headers: %s", formatLogMap(headers))
	x.dataTracef("Method request body before transformations: %s", body)
	if !b.Sent.IsZero() {
		x.at = q.time.Add(b.Sent.Sub(q.record.began))
		if len(b.RequestBody) > 0 {
			body = b.RequestBody
		}
		x.dataTracef("Endpoint request URI: %s", b.URI)
		x.dataTracef("Endpoint request headers: %s", formatLogMap(b.Request))
		x.dataTracef("Endpoint request body after transformations: %s", body)
		x.dataTracef("Sending request to %s", b.URI)
		x.at = x.at.Add(b.Latency)
		if b.Status != 0 {
			x.dataTracef("Received response. Status: %d, Integration latency: %d ms", b.Status, b.Latency.Milliseconds())
			x.dataTracef("Endpoint response headers: %s", formatLogMap(b.Response))
			x.dataTracef("Endpoint response body before transformations: %s", b.ResponseBody)
		}
	}
	if q.hasClientLeft() {
		x.logDeparture("before the integration had responded")
		return
	}
	if q.refused == allowed && q.reason != "" {
		x.logFailure("Execution failed: the response broke off: " + q.reason)
		return
	}
	if q.refused == allowed {
		x.dataTracef("Method response body after transformations: %s", q.record.responseBody)
		x.dataTracef("Method response headers: %s", formatLogMap(q.out.Header()))
		x.infof("Successfully completed execution")
		return
	}
	x.logFailure(x.failureMessage())
}

// malformedProxyResponsePrefix is the message that AWS logs for an invalid Lambda proxy response. AWS's own message does not
// say what is wrong with the response.
const malformedProxyResponsePrefix = "Execution failed due to configuration error: Malformed Lambda proxy response: "

// failureMessage returns the reason why the integration did not respond.
func (x *executionLog) failureMessage() string {
	q := x.q
	reason := cmp.Or(q.refusalDetail(), refusals[q.refused].reason)
	switch q.refused {
	case backendTimeout:
		return "Execution failed due to a timeout error"
	case backendNetwork:
		return "Execution failed due to a network error communicating with endpoint: " + reason
	case functionFailed, functionMalformed:
		if q.functionError != nil && q.refused == functionMalformed {
			return malformedProxyResponsePrefix + q.functionError.Detail
		}
		if q.functionError != nil {
			return fmt.Sprintf("Lambda execution failed with status %d due to customer function error: %s. Lambda request id: %s",
				q.record.backend.Status, q.functionError.Detail, endpointRequestID(q.outgoing.Answered))
		}
		return "Execution failed due to configuration error: " + reason
	case misconfigured, responseTooLong:
		return "Execution failed due to configuration error: " + reason
	}
	return "Execution failed: " + reason
}

// logCompletion writes the final status and the request's IDs to the execution log.
func (x *executionLog) logCompletion() {
	q := x.q
	x.at = q.time.Add(time.Since(q.record.began))
	if q.refused != allowed {
		x.errorf("Gateway response type: %s with status code: %d", cmp.Or(q.replyTo(q.refused).kind, "DEFAULT_4XX"), q.out.status)
		x.errorf("Method completed with status: %d", q.out.status)
	} else {
		x.infof("Method completed with status: %d", q.out.status)
	}
	if id := endpointRequestID(q.outgoing.Answered); id != "" {
		x.infof("AWS Integration Endpoint RequestId : %s", id)
	}
	if q.outgoing.TraceID != "" {
		x.infof("X-ray Tracing ID : %s", q.outgoing.TraceID)
	}
}

// errorf, infof and dataTracef each add a line to the execution log. errorf writes if the logging level is ERROR
// or INFO, and infof only if it is INFO. dataTracef writes only for methods that log headers and bodies.
func (x *executionLog) errorf(format string, args ...any) { x.appendLine(fmt.Sprintf(format, args...)) }

// logFailure writes the line that says why the call has failed.
func (x *executionLog) logFailure(text string) {
	x.appendLine(text)
	x.entry.Lines[len(x.entry.Lines)-1].IsFailure = true
}

func (x *executionLog) infof(format string, args ...any) {
	if !x.errorsOnly {
		x.appendLine(fmt.Sprintf(format, args...))
	}
}

func (x *executionLog) dataTracef(format string, args ...any) {
	if x.q.method.LogsData {
		x.appendLine(fmt.Sprintf(format, args...))
	}
}

func (x *executionLog) appendLine(text string) {
	text = x.masker.Replace(text)
	if len(text) > maxExecutionLogLine {
		end := maxExecutionLogLine
		for end > 0 && !utf8.RuneStart(text[end]) {
			end--
		}
		text = text[:end] + " [TRUNCATED]"
	}
	x.entry.Lines = append(x.entry.Lines, &edgev1.LogLine{
		TimeUnixNano: x.at.UnixNano(), Log: x.logName, Text: strings.ToValidUTF8("("+x.q.requestID+") "+text, "\uFFFD"),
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

// formatLogMap writes names and values as AWS's logs do, such as {q=koa, x=1, 2}.
func formatLogMap(m map[string][]string) string {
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
