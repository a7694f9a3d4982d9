package edge

import (
	"net/http"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/mapping"
)

// findGatewayResponse returns the custom gateway response that the API defines for the refusal a, or nil if the
// default response applies. The default always applies if the stage is not known yet. As on AWS, it also
// always applies to requests that are too large.
func (q *request) findGatewayResponse(a *reply) *mapping.GatewayResponse {
	if q.stage == nil || q.stage.GatewayResponses == nil || a.kind == "" || a.kind == "REQUEST_TOO_LARGE" {
		return nil
	}
	return q.stage.GatewayResponses.Find(a.kind, a.status)
}

// writeGatewayResponse writes the API's custom gateway response for a refused request.
func (q *request) writeGatewayResponse(own *mapping.GatewayResponse, r *http.Request, usual *reply) {
	q.addForwardedHeaders(r)
	in := integration.InputOf(r)
	in.Path, in.Context = &q.params, q
	header := q.out.Header()
	reply := own.Reply(&in, usual.status, header)
	if usual == &q.injected {
		// Keep the injected status, even if the gateway response has a status of its own, because a test expects the status in
		// its fault.
		reply.Status = usual.status
	}
	if !mapping.HasBody(reply.Status) {
		delete(header, "Content-Type")
		q.out.WriteHeader(reply.Status)
		return
	}
	header["Content-Length"] = reply.ContentLength()
	q.out.WriteHeader(reply.Status)
	q.out.Write(reply.Body) // an error means that the client is gone
}
