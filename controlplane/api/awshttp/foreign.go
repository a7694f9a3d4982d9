package awshttp

import (
	"bytes"
	"cmp"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/api/forward"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/awsmodel"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// forwardHint tells users how to make a missing service available at Postern's address.
const forwardHint = "; with --other-services missing=URL, Postern passes such requests on to a server that does"

// warnUnusedForwardTargets logs a warning for each service in --other-services that Postern serves itself and
// therefore never forwards.
func (g *Gateway) warnUnusedForwardTargets() {
	for _, name := range slices.Sorted(maps.Keys(g.services)) {
		if len(g.siblings[name]) == 0 && g.forward.Named(name) {
			g.logger.Warn("--other-services names a service that Postern serves itself: its requests are not passed on", "service", name)
		}
	}
}

// forwardRequest forwards a request to the external server that --other-services names for its service. That server
// verifies the signature itself, because it may have different access keys than Postern.
func (g *Gateway) forwardRequest(w http.ResponseWriter, r *http.Request, c *callInfo, query url.Values, service string) {
	// The other server sends its own request ID.
	w.Header().Del("x-amzn-RequestId")
	delete(w.Header(), "x-amzn-RequestId")
	if g.admit != nil && !g.admit(w, r, service, c.account, c.region, c.accessKey) || g.isRefusedByFault(w, r, c) {
		return
	}
	if c.accessKey != "" && g.Serves("cloudformation") && r.Header.Get(forward.AccountHeader) == "" {
		// Stacks create their resources on the other server in their own account, so clients must look for
		// the resources in the same account.
		r.Header.Set(forward.AccountHeader, g.accountOf(c))
	}
	if err := g.forward.Serve(w, r, service); err != nil && r.Context().Err() == nil {
		setExactCaseHeader(w.Header(), "x-amzn-RequestId", c.requestID)
		kind := apierr.KindUnavailable
		if g.forward.IsFinal(err) {
			// The SDKs retry the statuses 500, 502, 503 and 504, but not 501.
			kind = apierr.KindUnsupported
		}
		g.writeForeignError(w, r, c, identifyForeignCall(r, c, query), apierr.New(kind, "", "%v", err))
	}
}

// accountOf returns the account that a request's access key belongs to. It does not verify the signature.
func (g *Gateway) accountOf(c *callInfo) string {
	if g.keyOwner == nil {
		return c.account
	}
	return cmp.Or(g.keyOwner(c.accessKey), c.account)
}

// serveS3 authenticates a request and passes it to the S3 handler, which reads the body.
func (g *Gateway) serveS3(w http.ResponseWriter, r *http.Request, c *callInfo) {
	if g.auth != nil {
		var refusal *apierr.Error
		r, refusal = g.authenticate(r, c, nil, &awsv1.Protocol{Kind: awsv1.Protocol_KIND_REST_XML})
		if refusal != nil {
			g.writeS3Error(w, r, c, refusal)
			return
		}
	} else {
		// The handler compares the caller's account with accounts in headers, so it needs the owner of a session's key.
		c.account = g.accountOf(c)
	}
	if refusal := g.checkAnonymousS3Access(r, c); refusal != nil {
		g.writeS3Error(w, r, c, refusal)
		return
	}
	if g.isRefusedByFault(w, r, c) {
		return
	}
	setExactCaseHeader(w.Header(), "x-amz-request-id", c.requestID)
	if e := g.s3(w, r.WithContext(metadata.NewOutgoingContext(r.Context(), c.metadata()))); e != nil {
		g.writeS3Error(w, r, c, e)
	}
}

// checkAnonymousS3Access returns the error for a request to S3 that needs a signature and has none.
func (g *Gateway) checkAnonymousS3Access(r *http.Request, c *callInfo) *apierr.Error {
	// SDKs still presign some URLs with Signature Version 2, which names the key in this parameter.
	if c.accessKey != "" || r.URL.Query().Has("AWSAccessKeyId") || g.anonymousDenial == nil {
		return nil
	}
	switch denial, err := g.anonymousDenial(r, c.account, c.region); {
	case err != nil:
		return apierr.New(apierr.KindInvalid, "", "Cannot read the request: %v", err)
	case denial != "":
		return apierr.New(apierr.KindAccessDenied, "", "Access Denied: %s", denial)
	}
	return nil
}

func (g *Gateway) writeS3Error(w http.ResponseWriter, r *http.Request, c *callInfo, e *apierr.Error) {
	id := "s3"
	if r.Header.Get("X-Amz-Account-Id") != "" {
		// S3 Control shares S3's signing name, but its clients expect another format.
		id = "s3control"
	}
	g.writeForeignError(w, r, c, &foreignCall{service: awsmodel.ByID(id), protocol: "rest-xml"}, e)
}

// foreignCall is a request to a service that Postern does not serve.
type foreignCall struct {
	service *awsmodel.Service
	// operation is "" if it cannot be determined.
	operation string
	// protocol is the protocol's name in package awsmodel.
	protocol string
}

// maxForeignForm is how much of a form is searched for the name of the operation.
const maxForeignForm = 64 << 10

// identifyForeignCall tells which service and operation a request is for. It returns nil if AWS has no
// such service.
func identifyForeignCall(r *http.Request, c *callInfo, query url.Values) *foreignCall {
	target := r.Header.Get("X-Amz-Target")
	var candidates []*awsmodel.Service
	switch {
	case c.service != "":
		candidates = awsmodel.Signed(c.service)
	case target != "":
		candidates = awsmodel.Targeted(target)
	}
	if len(candidates) == 0 {
		return nil
	}
	f := &foreignCall{service: candidates[0]}
	for _, s := range candidates {
		if target != "" && s.Targeted(target) {
			f.service, f.operation = s, target[strings.LastIndexByte(target, '.')+1:]
			break
		}
		if op := s.Match(r); op != "" {
			f.service, f.operation = s, op
			break
		}
	}
	f.protocol = f.service.Protocol
	switch {
	case isCBOR(r):
		f.protocol, f.operation = "smithy-rpc-v2-cbor", r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:]
	case target != "":
		f.protocol = "json"
		// Clients of a few services, such as CloudTrail, send another prefix than the model has.
		f.operation = cmp.Or(f.operation, target[strings.LastIndexByte(target, '.')+1:])
	case f.operation == "" && (query.Has("Action") || isFormPost(r)):
		f.protocol, f.operation = "query", query.Get("Action")
		if f.operation == "" {
			body, _ := io.ReadAll(io.LimitReader(r.Body, maxForeignForm))
			r.Body = struct {
				io.Reader
				io.Closer
			}{io.MultiReader(bytes.NewReader(body), r.Body), r.Body}
			// After an error, values still contains the parameters that could be parsed.
			values, _ := url.ParseQuery(string(body))
			f.operation = values.Get("Action")
		}
	}
	return f
}

// writeForeignError responds with an error in the protocol of an AWS service that Postern does not implement. f
// identifies that service, and is nil if it is unknown.
func (g *Gateway) writeForeignError(w http.ResponseWriter, r *http.Request, c *callInfo, f *foreignCall, e *apierr.Error) {
	recordFailure(w, c, e)
	if f == nil {
		f = &foreignCall{service: &awsmodel.Service{}}
	}
	switch f.protocol {
	case "query", "ec2":
		g.writeError(w, r, c, &awsv1.Protocol{Kind: awsv1.Protocol_KIND_QUERY}, e)
	case "rest-xml":
		if f.service.ID != "s3" {
			g.writeError(w, r, c, &awsv1.Protocol{Kind: awsv1.Protocol_KIND_REST_XML}, e)
			return
		}
		status, code := e.Answer(awsv1.Protocol_KIND_REST_XML)
		setExactCaseHeader(w.Header(), "x-amz-request-id", c.requestID)
		var b bytes.Buffer
		b.WriteString(xmlHeader + "<Error>")
		writeXMLTextElement(&b, "Code", code)
		writeXMLTextElement(&b, "Message", errorMessage(r, e))
		writeXMLTextElement(&b, "RequestId", c.requestID)
		b.WriteString("</Error>")
		writeResponse(w, status, "application/xml", b.Bytes())
	case "json":
		status, code := e.Answer(awsv1.Protocol_KIND_REST_JSON)
		contentType := "application/x-amz-json-1.0"
		if strings.HasSuffix(r.Header.Get("Content-Type"), "json-1.1") {
			contentType = "application/x-amz-json-1.1"
		}
		writeResponse(w, status, contentType, appendTypedError(nil, code, "message", e.Message))
	case "smithy-rpc-v2-cbor":
		status, code := e.Answer(awsv1.Protocol_KIND_REST_JSON)
		writeCBORError(w, status, code, e.Message)
	default:
		g.writeError(w, r, c, g.services[defaultService][0].wireProtocol(), e)
	}
}

// appendTypedError appends an error in the format of AWS's JSON protocols. member is the JSON key of the
// message, which differs between services.
func appendTypedError(b []byte, code, member, message string) []byte {
	b = appendJSONString(append(b, `{"__type":`...), code)
	b = appendJSONString(append(b, ','), member)
	b = appendJSONString(append(b, ':'), message)
	return append(b, '}')
}
