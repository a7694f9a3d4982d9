package mapping

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// GatewayResponses holds an API's custom replacements for the gateway's own error responses, keyed by
// response type, such as ACCESS_DENIED. It is nil if the API has none.
type GatewayResponses map[string]*GatewayResponse

// GatewayResponse is an API's custom error response for one response type, such as ACCESS_DENIED.
type GatewayResponse struct {
	// status is 0 if the response type's default status applies.
	status  int
	headers []gatewayHeader
	bodies  byAccept[*gatewayBody]
}

type gatewayHeader struct {
	name string
	from Parameter
}

type gatewayBody struct {
	contentType []string
	text        substitution
}

// CompileGatewayResponses compiles the custom responses of an API. A header whose source can't be parsed is
// omitted, so that one error does not block a deployment; the control plane rejects such sources.
func CompileGatewayResponses(list []*apigatewayv1.GatewayResponse, variables map[string]string) GatewayResponses {
	if len(list) == 0 {
		return nil
	}
	out := make(GatewayResponses, len(list))
	for _, m := range list {
		r := &GatewayResponse{}
		if status, err := strconv.Atoi(m.GetStatusCode()); err == nil && status >= 200 && status <= 599 {
			r.status = status
		}
		parameters := m.GetResponseParameters().GetEntries()
		for _, key := range slices.Sorted(maps.Keys(parameters)) {
			name, ok := strings.CutPrefix(key, "gatewayresponse.header.")
			if from, err := ParseParameter(parameters[key], variables); ok && err == nil {
				r.headers = append(r.headers, gatewayHeader{name, from})
			}
		}
		bodies := make(map[string]*gatewayBody, len(m.GetResponseTemplates().GetEntries()))
		for key, text := range m.GetResponseTemplates().GetEntries() {
			bodies[strings.ToLower(key)] = &gatewayBody{contentType: contentTypeFor(key), text: parseSubstitution(text, variables)}
		}
		r.bodies = newByAccept(bodies)
		out[m.GetResponseType()] = r
	}
	return out
}

// Find returns the custom response for a response type. It falls back to DEFAULT_4XX or DEFAULT_5XX,
// depending on the type's default status, and returns nil if that is not customized either.
func (g GatewayResponses) Find(responseType string, status int) *GatewayResponse {
	if own := g[responseType]; own != nil {
		return own
	}
	return g[fmt.Sprintf("DEFAULT_%dXX", status/100)]
}

// Reply builds the response to a request and adds its headers to header. status is used unless the gateway
// response sets its own. The reply has no body if there is no template.
func (r *GatewayResponse) Reply(in *Input, status int, header map[string][]string) Reply {
	reply := Reply{Status: cmp.Or(r.status, status), Replaced: true}
	if body := r.bodies.pick(in.Header["Accept"]); body != nil {
		header["Content-Type"] = body.contentType
		reply.Body = body.text.append(nil, in)
	}
	for n := range r.headers {
		h := &r.headers[n]
		if value := h.from.Value(in); value != "" && !brokenValue(value) {
			returnGatewayHeader(header, h.name, []string{value})
		}
	}
	return reply
}
