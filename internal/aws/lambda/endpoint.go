package lambda

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/wildcard"

	"github.com/posternhq/postern/internal/fairshare"
)

// Endpoint is a server that runs functions.
type Endpoint struct {
	// function is the function name, ARN or pattern for which this endpoint was configured.
	function string
	base     url.URL
	// fixed is true if base is the complete invocation URL of a single function, including the name that
	// its server expects.
	fixed bool
}

// containerTurns limits each container to one call at a time. All edges in a process share this queue, across changes of their
// settings.
var containerTurns = fairshare.NewQueue(1)

// Origin returns the scheme, the host and the port of the server.
func (e *Endpoint) Origin() string { return e.base.Scheme + "://" + e.base.Host }

// Endpoints finds the server of a function.
type Endpoints struct {
	// list contains the configured servers, with the most specific function pattern first.
	list []Endpoint
}

// invocations is the suffix of an invocation URL's path.
const invocations = "/invocations"

// ParseEndpoint parses the URL for the functions that match function, which is a name, an ARN or a pattern.
// A URL that ends with /invocations addresses a single function, as for a container image. To any other
// URL, the path of the Invoke API is appended.
func ParseEndpoint(function, to string) (Endpoint, error) {
	if !wildcard.Valid(function) || strings.Contains(function, "/") {
		return Endpoint{}, fmt.Errorf("function %q: expected a name, an ARN, or a pattern with * and ?", function)
	}
	u, err := url.Parse(to)
	switch {
	case err != nil:
		// Unwrap the error to omit the URL, which may contain a secret.
		return Endpoint{}, fmt.Errorf("URL of function %s: %w", function, errors.Unwrap(err))
	case u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return Endpoint{}, fmt.Errorf("URL of function %s: expected http://HOST:PORT or https://HOST", function)
	case u.User != nil:
		return Endpoint{}, fmt.Errorf("URL of function %s: it can't have credentials; edges sign with the credentials in their environment", function)
	case u.RawQuery != "" || u.Fragment != "":
		return Endpoint{}, fmt.Errorf("URL of function %s: it can't have a query or a fragment", function)
	}
	u.Path = strings.TrimSuffix(u.Path, "/")
	return Endpoint{function: function, base: *u, fixed: strings.HasSuffix(u.Path, invocations)}, nil
}

// CompileEndpoints parses the configured URLs and skips invalid entries. The control plane rejects such
// entries, so they occur only if it runs a different release.
func CompileEndpoints(urls map[string]string) *Endpoints {
	e := &Endpoints{}
	for _, function := range slices.Sorted(maps.Keys(urls)) {
		if one, err := ParseEndpoint(function, urls[function]); err == nil {
			e.list = append(e.list, one)
		}
	}
	wildcard.Sort(e.list, func(one Endpoint) string { return one.function })
	return e
}

// Find returns the server of a function, by its ARN with or without a qualifier. Exact
// names win over patterns, longer patterns over shorter ones.
func (e *Endpoints) Find(arn string) (*Endpoint, bool) {
	name, qualifier := Split(arn)
	plain := strings.TrimSuffix(arn, ":"+qualifier)
	for i := range e.list {
		one := &e.list[i]
		if wildcard.Match(one.function, arn, plain, name, name+":"+qualifier) {
			return one, true
		}
	}
	return nil, false
}

// TakesTurns reports whether the server handles only one call at a time.
func (e *Endpoint) TakesTurns() bool { return e.fixed }

// Turn waits until the server can accept another call. Only a server for a single function, such as a
// container image, needs this, because it handles one event at a time. The caller must call done after it
// has read the response.
func (e *Endpoint) Turn(ctx context.Context) (done func(), err error) {
	if !e.TakesTurns() {
		return func() {}, nil
	}
	ticket := containerTurns.Ticket(e.base.String())
	// Only the call's own timeout limits its wait.
	ticket.Admit()
	turn, err := ticket.Begin(ctx, 0)
	if err != nil {
		return nil, err
	}
	return func() {
		ticket.Finish(ctx)
		turn.End()
	}, nil
}

// Split returns the name and the qualifier of a function, which may be given as NAME,
// NAME:QUALIFIER, ACCOUNT:function:NAME or an ARN.
func Split(function string) (name, qualifier string) {
	if _, after, found := strings.Cut(function, ":function:"); found {
		function = after
	}
	name, qualifier, _ = strings.Cut(function, ":")
	return name, qualifier
}
