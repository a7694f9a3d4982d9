package httpguard

import (
	"net/http"
	"slices"
)

const (
	policyHeader = "Content-Security-Policy"
	// sandboxPolicy gives a document an origin of its own, and disables its scripts and forms.
	sandboxPolicy = "sandbox"
)

// SetPageHeaders sets the headers of a page of the console. The page can load only its origin's files,
// and other sites can neither frame nor read it.
func SetPageHeaders(header http.Header) {
	isolate(header, "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "+
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
	header.Set("Referrer-Policy", "same-origin")
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Cache-Control", "no-store")
}

// isolate sets a content security policy, and forbids other sites to embed the response.
func isolate(header http.Header, policy string) {
	header.Set(policyHeader, policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
}

// Sandbox returns a writer for responses that share the console's origin but whose content or headers
// a user may have chosen. A browser displays such a response without running it, and the response
// can't change the origin's cookies. The handler can't override that with headers of its own.
func Sandbox(w http.ResponseWriter) http.ResponseWriter { return &sandbox{ResponseWriter: w} }

type sandbox struct {
	http.ResponseWriter
	// sent is true once the final response header has been written.
	sent bool
}

func (s *sandbox) WriteHeader(status int) {
	s.protect()
	s.sent = s.sent || status >= http.StatusOK
	s.ResponseWriter.WriteHeader(status)
}

func (s *sandbox) Write(p []byte) (int, error) {
	s.protect()
	s.sent = true
	return s.ResponseWriter.Write(p)
}

// FlushError flushes the response. It exists so that http.ResponseController can't send the header without
// the sandbox's additions.
func (s *sandbox) FlushError() error {
	s.protect()
	s.sent = true
	return http.NewResponseController(s.ResponseWriter).Flush()
}

// Unwrap lets http.ResponseController set deadlines.
func (s *sandbox) Unwrap() http.ResponseWriter { return s.ResponseWriter }

func (s *sandbox) protect() {
	if s.sent {
		return
	}
	header := s.Header()
	// Browsers enforce every policy of a response, so a policy of the handler can only restrict it further.
	if !slices.Contains(header[policyHeader], sandboxPolicy) {
		header.Add(policyHeader, sandboxPolicy)
	}
	header.Set("X-Content-Type-Options", "nosniff")
	header.Del("Set-Cookie")
	header.Del("Clear-Site-Data")
}
