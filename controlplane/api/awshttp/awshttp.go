// Package awshttp is the HTTP front end of the control plane: one handler that
// speaks every AWS protocol in scope and calls the services over gRPC.
//
//   - rest.go: API Gateway (REST-JSON) and Route 53 (REST-XML). route.go finds the
//     operation by method and path.
//   - query.go: EC2, IAM and STS, with a form in and XML out.
//   - json.go: Route 53 Resolver, Systems Manager and CloudWatch Logs (JSON 1.1).
//
// Each finds the operation, reads its request, invokes the RPC and writes the answer, by
// the descriptors and options in the .proto files: no operation has code of its own. The credential scope of the signature names service, account
// and region. Permissions, the meaning of values and the paging of lists are left
// to the services, and the wording of errors to apierr.
//
// A Gateway is immutable after New and safe for concurrent use. It starts no
// goroutines and has no listener of its own.
package awshttp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/api/forward"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/awsmodel"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/bodies"
	"github.com/posternhq/postern/internal/httpguard"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// Limits on a request. AWS accepts imports of 6 MB; the rest is room for what JSON
// adds to them.
const (
	maxBody = 7 << 20
	// maxCode is AWS's limit for Lambda: an archive of 50 MB in base64.
	maxCode   = 70_167_211
	maxForm   = 1 << 20
	maxTarget = 8192
	maxHeader = 32 << 10
	// maxBodies limits the total size of bodies whose signatures are not verified
	// yet.
	maxBodies = 256 << 20
	// maxRest is how long the rest of a body may take that nobody needs.
	maxRest = 30 * time.Second
)

// Authenticator verifies the signatures of requests.
type Authenticator interface {
	// AuthenticateHTTP returns the account and the scope that a request was signed
	// for, and a context that carries the caller, or a refusal for the given
	// protocol. It reads the body only after all checks that do not need it, and
	// passes the access key id that the signature names. Without a body, the request is one of
	// Amazon S3, whose handler compares its body with the hash that is signed.
	AuthenticateHTTP(ctx context.Context, r *http.Request, body func(accessKeyID string) ([]byte, *apierr.Error), protocol awsv1.Protocol_Kind) (as Signed, refused *apierr.Error)
}

// Signed is what a valid signature says.
type Signed struct {
	Context                                      context.Context
	Account, AccessKeyID, Region, SigningService string
}

// Config configures a Gateway.
type Config struct {
	// Conn reaches the services.
	Conn grpc.ClientConnInterface
	// Auth verifies signatures. If it is nil, every signature is accepted, and a
	// 12-digit access key id is used as the account.
	Auth   Authenticator
	Logger *slog.Logger // nil: discards
	// GRPC serves the gRPC clients of the same listener. If it is nil, they are
	// refused.
	GRPC http.Handler
	// CA returns the certificate authority's certificate for GET /ca.pem. It is nil
	// if there is none.
	CA func() []byte
	// Connect serves CONNECT requests, which ask for a proxy. If it is nil, they are
	// refused like any unknown operation.
	Connect http.Handler
	// Forward passes requests for services that Postern does not serve on; nil: nothing does.
	Forward *forward.Forwarder
	// S3 serves the requests of Amazon S3. If it returns an error, it has written nothing. The
	// context is that of a call of the services. Nil: they are refused like those of other services.
	S3 func(http.ResponseWriter, *http.Request) *apierr.Error
	// Functions serves the URLs of functions, which have hosts of their own. Its context is that of a
	// call of the services. Nil: they are refused like those of other services.
	Functions http.Handler
	// Extra maps path prefixes, such as "/readyz/", to handlers.
	Extra map[string]http.Handler
	// Console serves the web pages under /console/. Browsers that ask for / are sent there.
	// Nil: there are none.
	Console http.Handler
}

// Gateway is the HTTP handler of the control plane.
type Gateway struct {
	auth    Authenticator
	conn    grpc.ClientConnInterface
	logger  *slog.Logger
	grpc    http.Handler
	ca      func() []byte
	tunnel  http.Handler // nil: none
	extra   []extra
	console http.Handler // nil: none
	s3      func(http.ResponseWriter, *http.Request) *apierr.Error
	urls    http.Handler       // of functions; nil: none
	forward *forward.Forwarder // nil: there are none
	bodies  bodies.Memory      // of bodies whose signatures are not verified yet

	services map[string][]service // by signing name
	order    []service            // the same, as rows has them
	// siblings are the services of AWS that share a signing name with one of these, and that
	// Postern lacks.
	siblings map[string][]*awsmodel.Service
}

type extra struct {
	prefix  string
	handler http.Handler
}

// New returns a Gateway.
func New(cfg Config) (*Gateway, error) {
	if cfg.Conn == nil {
		return nil, errors.New("gateway: no connection to the services")
	}
	g := &Gateway{conn: cfg.Conn, auth: cfg.Auth, logger: cfg.Logger, grpc: cfg.GRPC, ca: cfg.CA, tunnel: cfg.Connect, console: cfg.Console, s3: cfg.S3, urls: cfg.Functions, forward: cfg.Forward}
	g.bodies.Limit, g.bodies.Largest = maxBodies, maxCode
	if g.logger == nil {
		g.logger = slog.New(slog.DiscardHandler)
	}
	g.logger = g.logger.With("component", "gateway")
	for prefix, handler := range cfg.Extra {
		if !strings.HasPrefix(prefix, "/") || len(prefix) < 2 {
			return nil, fmt.Errorf("path prefix %q: must begin with a slash and be more than that", prefix)
		}
		g.extra = append(g.extra, extra{prefix, handler})
	}
	// The longest prefix wins.
	slices.SortFunc(g.extra, func(a, b extra) int { return len(b.prefix) - len(a.prefix) })
	if err := g.register(rows); err != nil {
		return nil, fmt.Errorf("gateway: %w", err)
	}
	g.warnUnused()
	return g, nil
}

// ServeHTTP dispatches a request by its protocol.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		if g.grpc == nil {
			http.Error(w, "gRPC is not served here", http.StatusUnsupportedMediaType)
			return
		}
		g.grpc.ServeHTTP(w, r)
		return
	}
	if r.Method == http.MethodConnect && g.tunnel != nil {
		// A web page can't make its browser send this.
		g.tunnel.ServeHTTP(w, r)
		return
	}
	if r.ProtoMajor == 2 && r.ContentLength != 0 {
		defer receiveRest(w, r.Body)
		r.Body = io.NopCloser(r.Body)
	}
	// The URL of a function is an origin of its own, so nothing else may be served under its host name.
	if id, _ := lambda.OfURL(r.Host); id != "" && g.urls != nil {
		if admitted(w, g.checkHost(r)) {
			g.serveFunction(w, r)
		}
		return
	}
	if g.console != nil && strings.HasPrefix(r.URL.Path+"/", consolePath) && !g.ofClient(r) {
		if admitted(w, g.checkHost(r)) {
			g.console.ServeHTTP(w, r)
		}
		return
	}
	// All other responses have the console's origin, and some contain what users have uploaded.
	w = httpguard.Sandbox(w)
	if r.URL.Path == "/ca.pem" && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		if admitted(w, g.checkHost(r)) {
			g.serveCA(w, r)
		}
		return
	}
	for _, e := range g.extra {
		if strings.HasPrefix(r.URL.Path, e.prefix) || r.URL.Path+"/" == e.prefix {
			if admitted(w, g.checkBrowser(r)) {
				e.handler.ServeHTTP(w, r)
			}
			return
		}
	}
	g.serveAWS(w, r)
}

// receiveRest waits for what a handler has left of a body: clients of HTTP/2 take an answer that ends
// before their request does for a broken stream.
func receiveRest(w http.ResponseWriter, body io.Reader) {
	if http.NewResponseController(w).SetReadDeadline(time.Now().Add(maxRest)) == nil {
		_, _ = io.Copy(io.Discard, body) // after an error, the server ends the stream
	}
}

// serveFunction serves a request to the URL of a function, which anybody may send. A signature tells
// who did.
func (g *Gateway) serveFunction(w http.ResponseWriter, r *http.Request) {
	protocol := &awsv1.Protocol{Kind: awsv1.Protocol_KIND_REST_JSON, SigningName: "lambda"}
	c, bad := newCall(r, r.URL.Query())
	var data []byte
	if bad == nil {
		r, data, bad = g.receive(w, r, c, protocol, c.accessKey != "")
	}
	if bad != nil {
		g.fail(w, r, c, protocol, bad)
		return
	}
	r = r.WithContext(metadata.NewOutgoingContext(r.Context(), c.metadata()))
	r.Body = io.NopCloser(bytes.NewReader(data))
	g.urls.ServeHTTP(w, r)
}

// consolePath begins the paths of the web pages.
const consolePath = "/console/"

// ofClient reports whether a request with the path of a page is from an AWS client nevertheless,
// such as one for a bucket named console on another server.
func (g *Gateway) ofClient(r *http.Request) bool {
	if r.Header.Get("Authorization") == "" && r.URL.RawQuery == "" && !strings.Contains(r.Host, "s3") {
		return false
	}
	c, _ := newCall(r, r.URL.Query())
	return c.service != "" || g.foreign(r, c) != ""
}

// asksForPage reports whether a person has typed the address of the API into a browser: no AWS
// client accepts HTML.
func asksForPage(r *http.Request) bool {
	return r.Method == http.MethodGet && r.URL.Path == "/" && r.URL.RawQuery == "" && strings.Contains(r.Header.Get("Accept"), "text/html")
}

func (g *Gateway) serveCA(w http.ResponseWriter, r *http.Request) {
	var pem []byte
	if g.ca != nil {
		pem = g.ca()
	}
	if len(pem) == 0 {
		http.NotFound(w, r)
		return
	}
	write(w, http.StatusOK, "application/x-pem-file", pem)
}

// serveAWS reads a request of an AWS client and hands it to its service.
func (g *Gateway) serveAWS(w http.ResponseWriter, r *http.Request) {
	query, badQuery := url.ParseQuery(r.URL.RawQuery)
	c, bad := newCall(r, query)
	setExact(w.Header(), "x-amzn-RequestId", c.requestID)

	if g.console != nil && asksForPage(r) && c.service == "" && g.foreign(r, c) == "" {
		http.Redirect(w, r, consolePath, http.StatusSeeOther)
		return
	}
	protocol := g.protocol(c, r, query)
	refused := g.refuse(r, badQuery)
	if refused == nil && g.passOn(w, r, c, query) {
		return
	}
	if bad == nil {
		bad = refused
	}
	if g.s3 != nil && g.foreign(r, c) == "s3" {
		g.serveS3(w, r, c, query, bad)
		return
	}
	if bad == nil && g.refuseForeign(w, r, c, query) {
		return
	}
	var data []byte
	if bad == nil {
		r, data, bad = g.receive(w, r, c, protocol, true)
	}
	if bad != nil {
		g.fail(w, r, c, protocol, bad)
		return
	}

	if r.URL.Path == "/_postern/reset" && r.Method == http.MethodPost {
		g.reset(w, r, c)
		return
	}
	values := query
	if isQuery(protocol) && (c.service != "" || isForm(r)) {
		if values, bad = addForm(query, r, data); bad != nil {
			g.fail(w, r, c, protocol, bad)
			return
		}
	}
	g.dispatch(w, r, c, protocol, values, data)
}

// receive reads the body of a request, after it has verified the signature if there must be one.
func (g *Gateway) receive(w http.ResponseWriter, r *http.Request, c *call, protocol *awsv1.Protocol, signed bool) (*http.Request, []byte, *apierr.Error) {
	in := r
	body := sync.OnceValues(func() ([]byte, *apierr.Error) { return readBody(w, in, protocol) })
	if signed && g.auth != nil {
		var refused *apierr.Error
		if r, refused = g.authenticate(r, c, body, protocol); refused != nil {
			return r, nil, refused
		}
	}
	data, bad := body()
	return r, data, bad
}

// authenticate verifies the signature of a request and sets the account of its
// call. Without a body, it is one of Amazon S3. The credential that newCall has read must be the one that was signed with.
func (g *Gateway) authenticate(r *http.Request, c *call, body func() ([]byte, *apierr.Error), protocol *awsv1.Protocol) (*http.Request, *apierr.Error) {
	kind := protocol.GetKind()
	if kind == awsv1.Protocol_KIND_UNSPECIFIED {
		kind = awsv1.Protocol_KIND_REST_JSON
	}
	var share bodies.Share
	defer share.Release()
	var read func(accessKeyID string) ([]byte, *apierr.Error)
	if body != nil {
		read = func(accessKeyID string) ([]byte, *apierr.Error) {
			share = g.bodies.Share(accessKeyID)
			r.Body = struct {
				io.Reader
				io.Closer
			}{share.Reader(r.Body), r.Body}
			return body()
		}
	}
	as, refused := g.auth.AuthenticateHTTP(r.Context(), r, read, kind)
	if refused != nil {
		return r, refused
	}
	if as.AccessKeyID != c.accessKey || as.Region != c.region || as.SigningService != c.service {
		return r, apierr.New(apierr.KindUnauthenticated, "", "The credential of the request is not the one that was signed with")
	}
	c.account = as.Account
	return r.WithContext(as.Context), nil
}

// refuse makes the checks that are the same for all services.
func (g *Gateway) refuse(r *http.Request, badQuery error) *apierr.Error {
	switch {
	case len(r.RequestURI) > maxTarget:
		return apierr.New(apierr.KindTargetTooLong, "", "Request URI too long: it has %d characters, %d are allowed", len(r.RequestURI), maxTarget)
	case headerSize(r) > maxHeader:
		return apierr.New(apierr.KindHeadersTooLarge, "", "Request header fields too large: they have %d bytes, %d are allowed", headerSize(r), maxHeader)
	case badQuery != nil || !utf8.ValidString(r.URL.Path) || !validQuery(r.URL.RawQuery):
		return apierr.New(apierr.KindInvalid, "", "The request line is malformed")
	}
	if err := g.checkBrowser(r); err != nil {
		return apierr.New(apierr.KindAccessDenied, "", "Refused: %v", err)
	}
	return nil
}

// headerSize returns the size of the headers as HTTP/1.1 sends them.
func headerSize(r *http.Request) int {
	size := len("Host: \r\n") + len(r.Host)
	for name, values := range r.Header {
		for _, v := range values {
			size += len(name) + len(": \r\n") + len(v)
		}
	}
	return size
}

func validQuery(raw string) bool {
	text, err := url.QueryUnescape(raw)
	return err == nil && utf8.ValidString(text)
}

func readBody(w http.ResponseWriter, r *http.Request, protocol *awsv1.Protocol) ([]byte, *apierr.Error) {
	limit := int64(maxBody)
	if isQuery(protocol) {
		limit = maxForm
	} else if protocol.GetSigningName() == "lambda" {
		limit = maxCode
	}
	data, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		hint := ""
		switch protocol.GetSigningName() { // nothing else is as large
		case "apigateway":
			hint = "; an OpenAPI definition can have 6 MB"
		case "lambda":
			hint = "; upload larger code to S3, and name its S3Bucket and S3Key"
		case "cloudformation":
			return nil, apierr.New(apierr.KindInvalid, "ValidationError",
				"1 validation error detected: Value at 'templateBody' failed to satisfy constraint: Member must have length less than or equal to 51200")
		}
		return nil, apierr.New(apierr.KindTooLarge, "", "Request size exceeded %d bytes%s", limit, hint)
	}
	if errors.Is(err, bodies.ErrLimit) {
		return nil, apierr.New(apierr.KindUnavailable, "", "The request body could not be read: %v", err)
	}
	if err != nil {
		return nil, apierr.New(apierr.KindSerialization, "", "The request body could not be read: %v", err)
	}
	return data, nil
}

// isQuery reports whether a protocol has its parameters in a form.
func isQuery(protocol *awsv1.Protocol) bool {
	return protocol.GetKind() == awsv1.Protocol_KIND_EC2_QUERY || protocol.GetKind() == awsv1.Protocol_KIND_QUERY
}

func isForm(r *http.Request) bool {
	return r.Method == http.MethodPost && strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-www-form-urlencoded")
}

// addForm adds the parameters in the body of a query request to those in its URL. A
// parameter that is in both has two values, which the codec refuses.
func addForm(query url.Values, r *http.Request, data []byte) (url.Values, *apierr.Error) {
	if r.Method != http.MethodPost || len(data) == 0 {
		return query, nil
	}
	form, err := url.ParseQuery(string(data))
	if err != nil {
		return nil, apierr.New(apierr.KindInvalid, "MalformedQueryString", "The parameters of the request are malformed: %v", err)
	}
	for name, values := range query {
		form[name] = append(form[name], values...)
	}
	return form, nil
}

// reset wipes all state. The service refuses it if callers are authenticated.
func (g *Gateway) reset(w http.ResponseWriter, r *http.Request, c *call) {
	var md metadata.MD
	out := &adminv1.ResetResponse{}
	ctx := metadata.NewOutgoingContext(r.Context(), c.metadata())
	err := g.conn.Invoke(ctx, adminv1.Admin_Reset_FullMethodName, &adminv1.ResetRequest{}, out, grpc.Header(&md))
	setServerHeaders(w.Header(), md)
	if err != nil {
		g.fail(w, r, c, &awsv1.Protocol{Kind: awsv1.Protocol_KIND_REST_JSON}, apierr.FromGRPC(err))
		return
	}
	write(w, http.StatusOK, contentJSON, appendJSON(nil, out.ProtoReflect()))
}
