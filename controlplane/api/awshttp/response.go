package awshttp

import (
	"bytes"
	"net/http"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

const (
	contentJSON = "application/json"
	contentXML  = "text/xml;charset=UTF-8"
)

// writeResponse sends a complete response with a Content-Length. The body is built beforehand, so no encoding error
// can truncate the response.
func writeResponse(w http.ResponseWriter, status int, contentType string, body []byte) {
	header := w.Header()
	if len(body) > 0 {
		header.Set("Content-Type", contentType)
	}
	if status != http.StatusNoContent {
		header.Set("Content-Length", strconv.Itoa(len(body)))
	}
	w.WriteHeader(status)
	// A write error only means that the client has disconnected.
	_, _ = w.Write(body)
}

func copyMetadataToHeaders(header http.Header, md metadata.MD) {
	for _, key := range []string{envelope.Version, envelope.Warning} {
		for _, value := range md.Get(key) {
			header.Add(key, value)
		}
	}
}

// recordFailure does what every protocol needs before it writes an error.
func recordFailure(w http.ResponseWriter, c *callInfo, e *apierr.Error) {
	c.failure = e
	if e.Cause != "" {
		w.Header().Set(apierr.CauseHeader, string(e.Cause))
	}
}

// writeError answers with an error in the format of a protocol. The message of an
// internal error is not sent: it goes to the log, with the request's id.
func (g *Gateway) writeError(w http.ResponseWriter, r *http.Request, c *callInfo, protocol *awsv1.Protocol, e *apierr.Error) {
	recordFailure(w, c, e)
	status, code := e.Answer(protocol.GetKind())
	message := errorMessage(r, e)
	if e.Kind == apierr.KindInternal && e.Cause != apierr.CauseInjected {
		g.logger.ErrorContext(r.Context(), "request failed inside", "request_id", c.requestID, "code", code, "error", e.Message,
			"method", r.Method, "path", r.URL.Path)
		message = "An internal error has occurred; see the node's log for request id " + c.requestID
	}
	if e.Kind == apierr.KindTooMany || e.Kind == apierr.KindUnavailable {
		w.Header().Set("Retry-After", strconv.Itoa(max(1, int(e.RetryAfter/time.Second))))
	}
	if protocol.GetKind() == awsv1.Protocol_KIND_REST_JSON {
		setExactCaseHeader(w.Header(), "x-amzn-ErrorType", code)
		body := []byte(`{"message":`)
		// Only Lambda's protocol sets UpperMembers. Lambda's errors have their own format: they say whether
		// the client or the service is at fault, and spell the message key in two ways.
		if protocol.GetUpperMembers() {
			body = []byte(`{"Type":"User","message":`)
			if status >= http.StatusInternalServerError {
				body = []byte(`{"Type":"Service","Message":`)
			} else if code == "ResourceNotFoundException" {
				body = []byte(`{"Type":"User","Message":`)
			}
		}
		body = append(body, appendJSONString(nil, message)...)
		writeResponse(w, status, contentJSON, append(body, '}'))
		return
	}
	if protocol.GetKind() == awsv1.Protocol_KIND_JSON {
		writeResponse(w, status, contentAWSJSON, appendTypedError(nil, code, "Message", message))
		return
	}
	if isQueryCompatible(protocol) && usesNewerProtocol(r) {
		writeCompatibleError(w, r, status, code, message)
		return
	}
	var b bytes.Buffer
	b.WriteString(xmlHeader)
	if protocol.GetKind() == awsv1.Protocol_KIND_EC2_QUERY {
		b.WriteString("<Response><Errors><Error>")
		writeXMLTextElement(&b, "Code", code)
		writeXMLTextElement(&b, "Message", message)
		b.WriteString("</Error></Errors>")
		writeXMLTextElement(&b, "RequestID", c.requestID)
		b.WriteString("</Response>")
	} else {
		b.WriteString("<ErrorResponse" + xmlnsAttribute(protocol) + "><Error>")
		writeXMLTextElement(&b, "Type", partyAtFault(status))
		writeXMLTextElement(&b, "Code", code)
		writeXMLTextElement(&b, "Message", message)
		b.WriteString("</Error>")
		writeXMLTextElement(&b, "RequestId", c.requestID)
		b.WriteString("</ErrorResponse>")
	}
	writeResponse(w, status, contentXML, b.Bytes())
}

func partyAtFault(status int) string {
	if status >= http.StatusInternalServerError {
		return "Receiver"
	}
	return "Sender"
}

func xmlnsAttribute(protocol *awsv1.Protocol) string {
	if ns := protocol.GetXmlNamespace(); ns != "" {
		return ` xmlns="` + ns + `"`
	}
	return ""
}

// setExactCaseHeader sets a header in AWS's capitalization, which net/http would change.
// Header names are case-insensitive, but people grep for them.
func setExactCaseHeader(header http.Header, name, value string) { header[name] = []string{value} }

// errorMessage returns the message for the response to a request. An SDK shows only the error of its last attempt, which must
// therefore not suggest that the whole call had no effect.
func errorMessage(r *http.Request, e *apierr.Error) string {
	if e.Kind != apierr.KindUnavailable || e.Cause == apierr.CauseInjected || r.Method == http.MethodGet || !isSDKRetry(r) {
		return e.Message
	}
	return e.Message + " (this was a retry, and the outcome of the earlier attempts is unknown: a write may still take effect)"
}

// isSDKRetry reports whether an SDK has sent the same request before.
func isSDKRetry(r *http.Request) bool {
	for field := range strings.SplitSeq(r.Header.Get("Amz-Sdk-Request"), ";") {
		if attempt, found := strings.CutPrefix(strings.TrimSpace(field), "attempt="); found {
			return attempt != "1"
		}
	}
	return false
}
