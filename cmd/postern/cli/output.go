package cli

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/watchdog"
)

// JSON writes one object on one line.
func JSON(w io.Writer, v any) {
	enc := json.NewEncoder(w)
	enc.SetEscapeHTML(false)
	// The writers are standard output and error. If they are closed, an error cannot
	// be reported.
	_ = enc.Encode(v)
}

// plain returns the text of an error for people: for a failed call, the status
// message without gRPC's prefix.
func plain(err error) string {
	var call interface {
		error
		GRPCStatus() *status.Status
	}
	if !errors.As(err, &call) {
		if hung, ok := errors.AsType[*watchdog.Error](err); ok {
			if operation, ok := errors.AsType[*smithy.OperationError](err); ok {
				return strings.Replace(err.Error(), operation.Error(), hung.Error(), 1)
			}
			return err.Error()
		}
		if send, ok := errors.AsType[*smithyhttp.RequestSendError](err); ok {
			// Remove the AWS SDK's text about retry attempts from the message.
			text := err.Error()
			if operation, ok := errors.AsType[*smithy.OperationError](err); ok {
				text = strings.Replace(text, operation.Error(), send.Err.Error(), 1)
			}
			return text + "\n(" + whereToLook(send.Err) + ")"
		}
		if file := new(fs.PathError); errors.As(err, &file) && errors.Is(file, fs.ErrPermission) {
			// Windows has no user ids.
			if os.Getuid() < 0 {
				return fmt.Sprintf("%v (%s must be accessible to the user that runs postern)", err, file.Path)
			}
			return fmt.Sprintf("%v (%s must be accessible to the user that runs postern, uid %d)", err, file.Path, os.Getuid())
		}
		return err.Error()
	}
	st := call.GRPCStatus()
	message, reached := st.Message(), true
	if st.Code() == codes.Unavailable {
		message, reached = unframed(message)
	}
	text := strings.Replace(err.Error(), call.Error(), message, 1)
	if !reached {
		text += "\n(" + whereToLook(connectionError(message)) + ")"
	}
	return text
}

// errNoPreface is gRPC's error for a server that accepts the connection, but does not speak HTTP/2.
var errNoPreface = errors.New("error reading server preface")

// errNoTLS is the TLS client's error for a server that responds in another protocol.
var errNoTLS = errors.New("first record does not look like a TLS handshake")

// connectionError restores the cause of a failed connection, of which gRPC reports only the message.
func connectionError(message string) error {
	for _, cause := range []error{x509.UnknownAuthorityError{}, errNoPreface, errNoTLS} {
		if strings.Contains(message, cause.Error()) {
			return cause
		}
	}
	return errors.New(message)
}

// whereToLook suggests what to do if the cluster cannot be reached.
func whereToLook(err error) string {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "set --api-ca or POSTERN_API_CA to the cluster's CA certificate, ca.pem in a node's data directory"
	case errors.Is(err, errNoPreface):
		return "the server may expect TLS: try an https:// URL in --api. If this is a local cluster, all of its nodes may be down"
	case errors.Is(err, errNoTLS), errors.Is(err, http.ErrSchemeMismatch):
		return "the server does not use TLS: try an http:// URL in --api"
	}
	return "is a cluster running? `postern dev` starts one; --api, POSTERN_API or AWS_ENDPOINT_URL sets its URL"
}

// unframed removes gRPC's prefix from a connection error, and reports whether the
// cluster was reached. A cluster that was reached may be unavailable for reasons of
// its own, which are in the message.
func unframed(message string) (text string, reached bool) {
	const frame = "connection error: desc = "
	quoted, found := strings.CutPrefix(message, frame)
	if !found {
		return message, true
	}
	inner, err := strconv.Unquote(quoted)
	if err != nil {
		return message, false
	}
	return strings.TrimPrefix(inner, "transport: Error while dialing: "), false
}

// Bar returns a progress bar of the given width, filled to the fraction done/total.
func Bar(done, total, width int) string {
	if total <= 0 {
		return strings.Repeat("░", width)
	}
	full := min(width, done*width/total)
	return strings.Repeat("█", full) + strings.Repeat("░", width-full)
}

// Timestamp formats a time for output, as RFC 3339 in UTC.
func Timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// Counted returns a number with its noun, in the plural if needed.
func Counted(n int, noun string) string { return wording.Counted(n, noun) }
