package edge

import (
	"net/http"
	"time"

	"github.com/posternhq/postern/dataplane/authorizer"
	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/dataplane/vpce"
	"github.com/posternhq/postern/internal/aws/sigv4"
	"github.com/posternhq/postern/internal/bodies"
)

// request is the state of one request. It is reused, since decide must not allocate.
type request struct {
	in       *installed
	arrival  *vpce.Arrival
	endpoint *compile.Endpoint
	vpc      *compile.VPC
	domain   *compile.Domain // by which the request names its API; nil: by the API's id
	basePath string          // of the domain's mapping
	api      *compile.API
	stage    *compile.Stage
	draw     float64 // decides between a stage and its canary; 0: not drawn yet
	method   *compile.Method
	params   route.Params
	path     string // raw, with the stage
	rest     string // raw, below the stage, with its first slash
	time     time.Time

	policy  policy.Request
	scratch [512]byte

	// evaluated is true once policies were evaluated; policies holds the result of
	// each, outcome the combined one.
	evaluated bool
	policies  policy.Combination
	outcome   policy.Outcome

	// For signed requests: claimed is the owner of the access key that the request
	// names, or has only the key's id if the edge doesn't know the key. caller is the
	// same once the signature is verified.
	verifier  sigv4.Verifier
	claimed   *compile.Caller
	caller    *compile.Caller
	principal *compile.Principal
	// deciding holds the indexes of the caller's policies that decided, -1 for none.
	deciding struct{ identity, session int }
	// authorization is what the method's authorizer knows of the caller.
	authorization *authorizer.Answer
	askedFor      time.Duration // the authorizer's function, for this request
	// client is who calls a method that requires an API key, whose value is apiKey.
	client    compile.Client
	apiKey    string
	complaint string // about the signature, for the answer
	memory    *bodies.Memory
	body      body

	// For the call of the backend and the response.
	head                *http.Request // from the beginning
	sent                string        // its method, as it was sent
	outgoing            integration.Call
	out                 recorder
	cached              cached
	refused             verdict  // why the gateway answers itself, once it does
	record              *record  // for the logs; nil if the stage has none
	hasForwardedHeaders bool     // the headers have what backends learn about the connection
	missing             []string // required parameters
	reason              string   // for the log

	requestID  string
	extendedID string
}

// again resets the decision, but keeps what was received from the client.
func (q *request) again(in *installed) {
	*q = request{
		in: in, arrival: q.arrival, time: q.time, requestID: q.requestID, extendedID: q.extendedID,
		verifier: q.verifier, out: q.out, body: q.body, head: q.head, sent: q.sent, record: q.record, draw: q.draw,
	}
}

// reset prepares the request for reuse and drops all its references. The
// verifier is kept, since it holds only its own buffers, which are bounded by
// the size of a request head.
func (q *request) reset() {
	*q = request{verifier: q.verifier}
}
