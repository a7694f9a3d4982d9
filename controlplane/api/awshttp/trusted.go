package awshttp

import (
	"net/http"

	"github.com/google/uuid"
	"google.golang.org/grpc/metadata"
)

// Serves reports whether Postern itself serves the service with this signing name.
func (g *Gateway) Serves(service string) bool {
	if service == "s3" {
		return g.s3 != nil && !g.forward.Replaces(service)
	}
	return len(g.services[service]) > 0
}

// Forwards reports whether all requests for the service with this signing name go to another server.
func (g *Gateway) Forwards(service string) bool { return !g.Serves(service) && g.forward.Has(service) }

// ServeAs serves a request that this node has built for one of Postern's own services. The request needs no
// signature, because the node vouches for the access key. The key's policies still apply.
func (g *Gateway) ServeAs(w http.ResponseWriter, r *http.Request, service, account, region, accessKeyID string) {
	c := &callInfo{
		service:   service,
		accessKey: accessKeyID,
		account:   account,
		region:    region,
		secure:    true,
		userAgent: printableOrEmpty(r.UserAgent()),
		requestID: uuid.NewString(),
	}
	setExactCaseHeader(w.Header(), "x-amzn-RequestId", c.requestID)
	if service == "s3" {
		if e := g.s3(w, r.WithContext(metadata.NewOutgoingContext(r.Context(), c.metadata()))); e != nil {
			g.writeS3Error(w, r, c, e)
		}
		return
	}
	query := r.URL.Query()
	protocol := g.errorProtocol(c, r, query)
	data, bad := readBody(w, r, protocol)
	if bad != nil {
		g.writeError(w, r, c, protocol, bad)
		return
	}
	g.dispatch(w, r, c, protocol, query, data)
}
