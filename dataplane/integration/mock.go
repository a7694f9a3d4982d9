package integration

import (
	"net/http"

	"github.com/posternhq/postern/dataplane/mapping"
)

func (p *Pool) serveMock(w http.ResponseWriter, c *Call) (Fault, error) {
	var reply mapping.Reply
	fault, err := p.mapRequest(c, func() (_ []byte, _ bool, err error) {
		reply, err = c.Integration.Mock(&c.Input, w.Header())
		return nil, false, err
	})
	if fault != None {
		return fault, err
	}
	c.Sent = true
	return writeReply(w, c, &reply)
}
