package awshttp

import (
	"bytes"
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// restService serves one service whose operations are identified by method and path. It is
// driven by the service's descriptor; no operation has code of its own.
type restService struct {
	codec
	routes []*route
	// unknownOperationErr is the error for an HTTP method and path that match no operation of this service, either in
	// Postern or on AWS.
	unknownOperationErr *apierr.Error
}

func newRESTService(c codec, row serviceSpec) (*restService, error) {
	s := &restService{codec: c, unknownOperationErr: row.unknownOperationErr}
	methods := row.file.Services().Get(0).Methods()
	for i := range methods.Len() {
		m := methods.Get(i)
		op := s.operations[string(m.Name())]
		if op == nil {
			// Another server provides the operation.
			continue
		}
		r, err := newRoute(m, op)
		if err != nil {
			return nil, err
		}
		s.routes = append(s.routes, r)
	}
	sortRoutes(s.routes)
	return s, nil
}

// matchesRequest reports whether the request belongs to this service. It also matches the API version with which
// the paths of some services begin.
func (s *restService) matchesRequest(r *http.Request, _ string) bool {
	if strings.HasPrefix(r.URL.Path, "/"+s.protocol.GetVersion()+"/") {
		return true
	}
	if found, _ := s.findRoute(r, r.URL.Query()); found != nil {
		return true
	}
	return s.model.Match(r) != ""
}

// findRoute returns the route of a request, with the values of the members in its path, or nil if there
// is none.
func (s *restService) findRoute(r *http.Request, query url.Values) (*route, []string) {
	path := r.URL.EscapedPath()
	if s.isXML() {
		// Only some clients send a trailing slash.
		path = strings.TrimSuffix(path, "/")
	}
	segments := strings.Split(strings.TrimPrefix(path, "/"), "/")
	for _, to := range s.routes {
		if values, ok := to.match(r.Method, segments, query); ok {
			return to, values
		}
	}
	return nil, nil
}

func (s *restService) isXML() bool { return s.protocol.GetKind() == awsv1.Protocol_KIND_REST_XML }

func (s *restService) serve(w http.ResponseWriter, r *http.Request, c *callInfo, query url.Values, data []byte) {
	contentType := contentXML
	if !s.isXML() {
		contentType = contentJSON
		setExactCaseHeader(w.Header(), "x-amz-apigw-id", newAPIGatewayID())
	}
	op, out, err := s.callOperation(w.Header(), r, c, query, data)
	if err != nil {
		s.g.writeError(w, r, c, s.protocol, err)
		return
	}
	shape, status := messageShapeOf(out.Descriptor()), op.status
	for _, m := range shape.headers {
		if out.Has(m.desc) {
			w.Header().Set(m.header, out.Get(m.desc).String())
		}
	}
	if shape.status != nil && out.Has(shape.status) {
		status = int(out.Get(shape.status).Int())
	}
	writeResponse(w, status, cmp.Or(w.Header().Get("Content-Type"), contentType), s.encodeResponse(op, out))
}

func (s *restService) callOperation(
	header http.Header, r *http.Request, c *callInfo, query url.Values, data []byte,
) (*operation, protoreflect.Message, *apierr.Error) {
	to, path := s.findRoute(r, query)
	if to == nil {
		return nil, nil, s.unmatchedRouteError(r)
	}
	in, err := s.decodeRequest(to, path, query, r.Header, data)
	if err != nil {
		return nil, nil, err
	}
	out, err := s.invoke(header, r, c, to.operation, in)
	return to.operation, out, err
}

// unmatchedRouteError returns the error for a request whose HTTP method and path match none of Postern's RPCs.
func (s *restService) unmatchedRouteError(r *http.Request) *apierr.Error {
	if name := s.model.Match(r); name != "" && s.operations[name] == nil {
		return notImplementedError(name)
	}
	if other, name := s.g.matchUnimplementedService(r, s.protocol.GetSigningName()); other != nil {
		return apierr.Unsupported("Postern does not implement %s of %s%s", name, other.Name, forwardHint)
	}
	return s.unknownOperationErr
}

// decodeRequest builds the request of an operation from the path, the query, the headers and the body. A value in
// the path takes precedence.
func (s *restService) decodeRequest(
	to *route, path []string, query url.Values, header http.Header, data []byte,
) (protoreflect.Message, *apierr.Error) {
	in := to.in.New()
	var err *apierr.Error
	switch {
	case to.rawBodyField != nil:
		in.Set(to.rawBodyField, protoreflect.ValueOfBytes(data))
	case to.Body == "*" && s.isXML():
		err = readXML(data, s.protocol.GetXmlNamespace(), in)
	case to.Body == "*":
		err = readJSON(data, in)
	}
	if err != nil {
		return nil, err
	}
	for _, m := range to.query {
		if err := readQueryParameter(in, m, query[m.json]); err != nil {
			return nil, err
		}
	}
	for _, m := range messageShapeOf(in.Descriptor()).headers {
		if value := header.Get(m.header); value != "" {
			in.Set(m.desc, protoreflect.ValueOfString(value))
		}
	}
	for _, segment := range to.Path {
		if segment.Field != nil {
			in.Set(segment.Field, protoreflect.ValueOfString(path[0]))
			path = path[1:]
		}
	}
	return in, nil
}

// readQueryParameter sets a field of the request from the values of its query string parameter.
func readQueryParameter(into protoreflect.Message, m *member, values []string) *apierr.Error {
	if len(values) > 1 && !m.desc.IsList() {
		return apierr.BadRequest("The parameter %s may only be specified once", m.json)
	}
	for _, text := range values {
		value, must := parseScalar(m.desc, text)
		switch {
		case must != "":
			return apierr.BadRequest("Invalid value for parameter %s", m.json)
		case m.desc.IsList():
			into.Mutable(m.desc).List().Append(value)
		default:
			into.Set(m.desc, value)
		}
	}
	return nil
}

// encodeResponse returns the encoded body of a response.
func (s *restService) encodeResponse(op *operation, out protoreflect.Message) []byte {
	shape := messageShapeOf(out.Descriptor())
	switch {
	case op.empty:
		return nil
	case shape.payload != nil:
		return out.Get(shape.payload).Bytes()
	case !s.isXML():
		return appendJSON(nil, out)
	}
	var b bytes.Buffer
	root := cmp.Or(shape.xmlRoot, op.name+"Response")
	b.WriteString(xmlHeader + "<" + root + xmlnsAttribute(s.protocol) + ">")
	writeXML(&b, out)
	b.WriteString("</" + root + ">")
	return b.Bytes()
}
