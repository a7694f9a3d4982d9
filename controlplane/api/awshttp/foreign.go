package awshttp

import (
	"bytes"
	"cmp"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/awsmodel"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// forwardHint says how to have a service behind the same address.
const forwardHint = "; with --other-services=URL, Postern passes such requests on to a server that does"

// foreign returns the signing name of the service that a request is for, or "" if that is one
// of Postern's or can't be told.
func (g *Gateway) foreign(r *http.Request, c *call) string {
	if c.service != "" {
		if other, _ := g.sibling(r, c.service); other == nil && len(g.services[c.service]) > 0 {
			return ""
		}
		return c.service
	}
	if target := r.Header.Get("X-Amz-Target"); target != "" {
		if known := awsmodel.Targeted(target); len(known) > 0 && len(g.services[known[0].SigningName]) == 0 {
			return known[0].SigningName
		}
		return ""
	}
	// Public objects are read without a signature.
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = r.Host
	}
	if slices.Contains(strings.Split(strings.ToLower(host), "."), "s3") {
		return "s3"
	}
	return ""
}

// warnUnused logs the services of --other-services to whose servers nothing is passed on,
// because Postern serves them.
func (g *Gateway) warnUnused() {
	for _, name := range slices.Sorted(maps.Keys(g.services)) {
		if len(g.siblings[name]) == 0 && g.forward.Named(name) {
			g.logger.Warn("--other-services names a service that Postern serves itself: its requests are not passed on", "service", name)
		}
	}
}

// passOn passes a request for a service that Postern does not serve on to the server that
// does, and reports whether there is one. The signature is not verified: the target does
// that, and may know other access keys.
func (g *Gateway) passOn(w http.ResponseWriter, r *http.Request, c *call, query url.Values) bool {
	if g.forward == nil {
		return false
	}
	service := g.foreign(r, c)
	if service == "" || !g.forward.Has(service) {
		return false
	}
	w.Header().Del("x-amzn-RequestId")
	delete(w.Header(), "x-amzn-RequestId") // the target sends its own
	if err := g.forward.Serve(w, r, service); err != nil && r.Context().Err() == nil {
		setExact(w.Header(), "x-amzn-RequestId", c.requestID)
		g.failForeign(w, r, c, identify(r, c, query), apierr.New(apierr.KindUnavailable, "", "%v", err))
	}
	return true
}

// serveS3 serves a request of Amazon S3, unless it is bad already. Bodies are not read here.
func (g *Gateway) serveS3(w http.ResponseWriter, r *http.Request, c *call, query url.Values, bad *apierr.Error) {
	protocol := &awsv1.Protocol{Kind: awsv1.Protocol_KIND_REST_XML}
	if bad == nil && g.auth != nil {
		r, bad = g.authenticate(r, c, nil, protocol)
	}
	setExact(w.Header(), "x-amz-request-id", c.requestID)
	if bad == nil {
		bad = g.s3(w, r.WithContext(metadata.NewOutgoingContext(r.Context(), c.metadata())))
	}
	if bad != nil {
		g.failForeign(w, r, c, &foreignCall{service: awsmodel.ByID("s3"), protocol: "rest-xml"}, bad)
	}
}

// refuseForeign answers a request to a service of AWS that Postern does not serve, in
// the service's own protocol, and reports whether it did. The signature does not
// matter: services differ in how they sign, and the answer tells nothing.
func (g *Gateway) refuseForeign(w http.ResponseWriter, r *http.Request, c *call, query url.Values) bool {
	if len(g.services[c.service]) > 0 {
		return false
	}
	f := identify(r, c, query)
	if f == nil || len(g.services[f.service.SigningName]) > 0 {
		return false
	}
	g.failForeign(w, r, c, f, apierr.Unsupported("Postern does not implement %s: it does not serve %s%s",
		cmp.Or(f.operation, "this operation"), f.service.Name, forwardHint))
	return true
}

// foreignCall is a request to a service that Postern does not serve.
type foreignCall struct {
	service   *awsmodel.Service
	operation string // "" if it can't be told
	protocol  string // as awsmodel names it
}

// maxForeignForm is how much of a form is searched for the name of the operation.
const maxForeignForm = 64 << 10

// identify tells which service and operation a request is for. It returns nil if AWS has no
// such service.
func identify(r *http.Request, c *call, query url.Values) *foreignCall {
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
	case r.Header.Get("Smithy-Protocol") == "rpc-v2-cbor":
		f.protocol, f.operation = "smithy-rpc-v2-cbor", r.URL.Path[strings.LastIndexByte(r.URL.Path, '/')+1:]
	case target != "":
		f.protocol = "json"
	case f.operation == "" && (query.Has("Action") || isForm(r)):
		f.protocol, f.operation = "query", query.Get("Action")
		if f.operation == "" {
			body, _ := io.ReadAll(io.LimitReader(r.Body, maxForeignForm))
			values, _ := url.ParseQuery(string(body)) // has what could be read
			f.operation = values.Get("Action")
		}
	}
	return f
}

// failForeign answers with an error in the protocol of the service that was called, which is
// nil if it is not known.
func (g *Gateway) failForeign(w http.ResponseWriter, r *http.Request, c *call, f *foreignCall, e *apierr.Error) {
	if f == nil {
		f = &foreignCall{service: &awsmodel.Service{}}
	}
	switch f.protocol {
	case "query", "ec2":
		g.fail(w, r, c, &awsv1.Protocol{Kind: awsv1.Protocol_KIND_QUERY}, e)
	case "rest-xml":
		if f.service.ID != "s3" {
			g.fail(w, r, c, &awsv1.Protocol{Kind: awsv1.Protocol_KIND_REST_XML}, e)
			return
		}
		status, code := e.Answer(awsv1.Protocol_KIND_REST_XML)
		setExact(w.Header(), "x-amz-request-id", c.requestID)
		var b bytes.Buffer
		b.WriteString(xmlHeader + "<Error>")
		writeXMLTextElement(&b, "Code", code)
		writeXMLTextElement(&b, "Message", e.Message)
		writeXMLTextElement(&b, "RequestId", c.requestID)
		b.WriteString("</Error>")
		write(w, status, "application/xml", b.Bytes())
	case "json":
		status, code := e.Answer(awsv1.Protocol_KIND_REST_JSON)
		contentType := "application/x-amz-json-1.0"
		if strings.HasSuffix(r.Header.Get("Content-Type"), "json-1.1") {
			contentType = "application/x-amz-json-1.1"
		}
		write(w, status, contentType, appendTypedError(nil, code, "message", e.Message))
	case "smithy-rpc-v2-cbor":
		status, code := e.Answer(awsv1.Protocol_KIND_REST_JSON)
		w.Header().Set("Smithy-Protocol", "rpc-v2-cbor")
		body := []byte{0xa2} // a map of two pairs (RFC 8949 §3.1)
		for _, text := range []string{"__type", code, "message", e.Message} {
			body = appendCBORText(body, text)
		}
		write(w, status, "application/cbor", body)
	default:
		g.fail(w, r, c, g.services[defaultService][0].wire(), e)
	}
}

// appendTypedError appends an error as the JSON protocols have it. Services differ in the
// name of the member with the message.
func appendTypedError(b []byte, code, member, message string) []byte {
	b = appendJSONString(append(b, `{"__type":`...), code)
	b = appendJSONString(append(b, ','), member)
	b = appendJSONString(append(b, ':'), message)
	return append(b, '}')
}

// appendCBORText appends a text string of at most 64 KB.
func appendCBORText(to []byte, text string) []byte {
	n := len(text)
	return append(append(to, 0x79, byte(n>>8), byte(n)), text...)
}
