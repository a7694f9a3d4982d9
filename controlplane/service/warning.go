package service

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/dataplane/policy"
)

// These constants limit the warnings in one response, which are sent as headers.
const (
	maxWarnings      = 20
	maxWarningLength = 300
)

// PolicyWarnings turns the problems found in a policy document into warnings.
func PolicyWarnings(problems []policy.Problem) []string {
	var out []string
	for _, p := range problems {
		out = append(out, "policy document: "+p.String())
	}
	return out
}

// SetVersionHeader sets the response header that tells the client which version of the state the response
// reflects.
func SetVersionHeader(ctx context.Context, index uint64) {
	envelope.SetHeader(ctx, envelope.Version, strconv.FormatUint(index, 10))
}

// ErrorWithWarnings attaches warnings to an error. They supply the details that AWS's message omits.
func ErrorWithWarnings(err error, warnings ...string) error { return &explainedError{err, warnings} }

// WarningsOf returns the warnings that Explained attached to err.
func WarningsOf(err error) []string {
	if e, ok := errors.AsType[*explainedError](err); ok {
		return e.warnings
	}
	return nil
}

type explainedError struct {
	error
	warnings []string
}

func (e *explainedError) Unwrap() error { return e.error }

// setWarningHeaders adds warnings to the response headers, up to a limit.
func setWarningHeaders(ctx context.Context, warnings []string) {
	for i, w := range warnings {
		if i == maxWarnings {
			w = fmt.Sprintf("and %d more", len(warnings)-i)
		}
		envelope.SetHeader(ctx, envelope.Warning, sanitizeHeaderValue(w))
		if i == maxWarnings {
			return
		}
	}
}

// sanitizeHeaderValue converts a string to printable ASCII of moderate length. gRPC would drop a header with any
// other value.
func sanitizeHeaderValue(s string) string {
	s = strings.Map(func(r rune) rune {
		switch {
		case r < ' ':
			return ' '
		case r > '~':
			return '?'
		}
		return r
	}, s)
	if len(s) > maxWarningLength {
		s = s[:maxWarningLength-3] + "..."
	}
	return s
}
