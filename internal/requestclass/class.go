// Package requestclass decides whether a request to an API has succeeded.
//
// The status of a response does not tell, because a gateway response or an integration response can give an error the
// status 200. An edge therefore classifies each request, and its counters, its feeds and all gates use that class. A client
// gets the class in a Report.
package requestclass

import (
	"cmp"
	"net/http"
)

// Class is how a request has ended. The zero value means that the class is unknown.
type Class string

const (
	// Served means that the backend or the stage's cache has responded with a success, or with 304 Not Modified.
	Served Class = "served"
	// Redirected means that the response leads to another location, about which the edge knows nothing.
	Redirected Class = "redirected"
	// Rejected means that the backend has responded with a client error.
	Rejected Class = "rejected"
	// Denied means that the edge has refused the request, for example because of a policy, a throttle or a validator.
	Denied Class = "denied"
	// Failed means a server error of the edge or the backend, or a response that was not completed.
	Failed Class = "failed"
)

// Statuses holds what an edge knows about the end of a request.
type Statuses struct {
	// Sent is the status that the client got, or 0 if the response was not completed.
	Sent int
	// Gateway is the status of the edge's own response before a gateway response replaces it, or 0 without such a response.
	Gateway int
	// Backend is the status of the backend's response before an integration response replaces it, or 0.
	Backend int
}

// Hidden returns the status of a backend's error or redirect if the client got a status below 400, and otherwise 0. An
// integration response that turns a function's error into a 404 hides nothing.
func (s Statuses) Hidden() int {
	if s.Backend >= http.StatusMultipleChoices && s.Sent < http.StatusBadRequest {
		return s.Backend
	}
	return 0
}

// Class classifies the request.
func (s Statuses) Class() Class {
	switch status := max(s.Sent, s.Hidden()); {
	case s.Sent == 0 || max(status, s.Gateway) >= http.StatusInternalServerError:
		return Failed
	case s.Gateway != 0:
		return Denied
	case status >= http.StatusBadRequest:
		return Rejected
	case status >= http.StatusMultipleChoices && status != http.StatusNotModified:
		return Redirected
	}
	return Served
}

// ErrorStatus returns the status that shows the request's error, even if the client got another status. It returns 0 after a
// success, and if the response was not completed.
func (s Statuses) ErrorStatus() int {
	if s.Sent == 0 || !s.Class().IsError() {
		return 0
	}
	return cmp.Or(s.Gateway, s.Hidden(), s.Sent)
}

// IsError reports whether the class is neither Served nor Redirected. An unknown class is an error.
func (c Class) IsError() bool { return c != Served && c != Redirected }

// IsMaskedBy reports whether a response with the given status makes an error of this class look like a success.
func (c Class) IsMaskedBy(status int) bool {
	return c != "" && c.IsError() && status != 0 && status < http.StatusBadRequest
}
