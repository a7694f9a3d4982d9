package integration

import (
	"errors"

	"github.com/posternhq/postern/internal/fairshare"
)

// requestMapper applies an integration's request mappings to Call.Input. It returns the body for the backend, unless the
// client's body is passed through.
type requestMapper func() (body []byte, isReplaced bool, err error)

// mapRequest runs a mapper, and leaves the body for the backend in c.Body. It is the only step that holds a large request
// in one piece of uncounted memory. Its duration depends on neither the backend nor the client.
func (p *Pool) mapRequest(c *Call, mapper requestMapper) (Fault, error) {
	size, err := c.mappedSize()
	if err != nil {
		return Overloaded, err
	}
	if size > 0 || c.Integration.Transforms() {
		turn, err := c.Turns.Begin(c.Request.Context(), size)
		if err != nil {
			return faultOfTurn(err), err
		}
		defer turn.End()
	}
	c.Input.Body = nil
	if size > 0 {
		if c.Input.Body, err = c.Body.Bytes(); err != nil {
			return Overloaded, err
		}
	}
	body, isReplaced, err := mapper()
	c.Trace.mapInput(c.Input.Body)
	c.Input.Body = nil
	if err != nil {
		return faultOf(err), mappingError{err}
	}
	if !isReplaced {
		return None, nil
	}
	if c.Body == nil {
		c.Body = p.requests.EmptyRequest(c.APIID)
	}
	if err := c.Body.Replace(body); err != nil {
		return Overloaded, err
	}
	return None, nil
}

// mappedSize returns the size of the body if the mappings read or convert the body, and otherwise 0.
func (c *Call) mappedSize() (int64, error) {
	if c.Body.Len() == 0 {
		return 0, nil
	}
	contentType := c.Request.Header.Get("Content-Type")
	if c.Integration.ReadsBody(contentType) {
		return c.Body.Len(), nil
	}
	if !c.Integration.Calls() || !c.Integration.TakesText(contentType) {
		return 0, nil
	}
	var checker textChecker
	if err := c.Body.CopyTo(&checker); err != nil || checker.isText() {
		return 0, err
	}
	return c.Body.Len(), nil
}

// faultOfTurn returns the Fault for an error of fairshare.Ticket.Begin.
func faultOfTurn(err error) Fault {
	if errors.As(err, new(*fairshare.Shortage)) {
		return Overloaded
	}
	return Aborted
}
