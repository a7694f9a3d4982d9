package awshttp

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/api/labhttp"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/supervision"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// ownSigningName is the service name with which clients sign requests for Postern's own operations.
const ownSigningName = "postern"

// ForSupervisor returns the handler with which the supervisor of a local cluster serves the routes for faults.
func ForSupervisor(nodes grpc.ClientConnInterface, supervisor supervision.Caller) http.Handler {
	// A Gateway is costly to create, and most clusters never get such a request.
	gateway := sync.OnceValues(func() (*Gateway, error) {
		return New(Config{Conn: nodes, Lab: &labhttp.Routes{Supervisor: supervisor}})
	})
	routes := http.NewServeMux()
	serve := func(w http.ResponseWriter, r *http.Request) {
		g, err := gateway()
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		g.ServeHTTP(w, r)
	}
	routes.HandleFunc(labhttp.FaultsPath, serve)
	routes.HandleFunc(labhttp.FaultsPath+"/", serve)
	return routes
}

// serveLabRoute authenticates a request to one of the routes of package labhttp, and serves it.
func (g *Gateway) serveLabRoute(w http.ResponseWriter, r *http.Request, c *callInfo) {
	// The body is JSON regardless of its Content-Type, because `curl -d` labels every body as a form.
	protocol := &awsv1.Protocol{Kind: awsv1.Protocol_KIND_REST_JSON}
	r, data, bad := g.authenticateAndReadBody(w, r, c, protocol, true)
	if bad != nil {
		g.writeError(w, r, c, protocol, bad)
		return
	}
	r = r.WithContext(metadata.NewOutgoingContext(r.Context(), c.metadata()))
	conn := &headerConn{ClientConnInterface: g.conn}
	response, err := g.lab.Serve(r, data, conn)
	copyMetadataToHeaders(w.Header(), conn.header)
	var body []byte
	if err == nil {
		body, err = json.Marshal(response.Body)
	}
	if err != nil {
		g.writeError(w, r, c, protocol, apierr.FromGRPC(err))
		return
	}
	writeResponse(w, response.Status, contentJSON, body)
}

// headerConn stores the header metadata of the last call.
type headerConn struct {
	grpc.ClientConnInterface
	header metadata.MD
}

func (h *headerConn) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	return h.ClientConnInterface.Invoke(ctx, method, args, reply, append(opts, grpc.Header(&h.header))...)
}
