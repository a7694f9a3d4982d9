// Package route finds the target of a request: the API from the host name or a
// header, the stage from the first path segment, and the method of a resource
// from the rest of the path.
//
// It works on the text of a request alone and makes no access decisions: an
// endpoint id in a host name, for example, says nothing about the endpoint that
// a request arrived on. Paths are matched raw, as they were received: a path
// that was decoded first would not be the one that the policy sees.
//
// All functions are pure. A Router is immutable and safe for any number of
// goroutines; a Params belongs to one request. Nothing here allocates while a
// request with a lower-case host is resolved.
package route

import (
	"strings"

	"github.com/posternhq/postern/internal/aws/partition"
)

// HostKind classifies the Host header or :authority of a request.
type HostKind uint8

const (
	// HostOther is any host that is not an API Gateway host name, including IP addresses.
	HostOther HostKind = iota
	// HostAPI is a name of the form {api-id}.execute-api.{region}.amazonaws.com.
	HostAPI
	// HostAlias is a name of the form {api-id}-{vpce-id}.execute-api.{region}.amazonaws.com.
	HostAlias
	// HostEndpoint is a VPC endpoint's own name,
	// {vpce-id}-{suffix}[-{zone}].execute-api.{region}.vpce.amazonaws.com. It does not identify an API.
	HostEndpoint
)

// Host is a parsed host name. Its fields are lower case, and empty where the
// kind has no such part.
type Host struct {
	Kind   HostKind
	API    string
	Region string
	// Endpoint is the VPC endpoint ID in the host name. Use it only for logs, because a client can send any
	// host name.
	Endpoint string
}

const (
	service = ".execute-api."
	vpce    = "vpce-"
)

// Name returns the name in a Host header: in lower case, without port and trailing dot.
func Name(host string) string { return strings.TrimSuffix(lower(withoutPort(host)), ".") }

// ParseHost classifies a Host header, with or without port, in any case.
func ParseHost(host string) Host {
	name := Name(host)
	label, rest, ok := strings.Cut(name, service)
	if !ok || label == "" || strings.IndexByte(label, '.') >= 0 {
		return Host{}
	}
	region, suffix, _ := strings.Cut(rest, ".")
	suffix, endpoint := strings.CutPrefix(suffix, "vpce.")
	// A region in another partition, such as China, is accepted both with its own DNS suffix and with
	// amazonaws.com.
	if !isLabel(region) || suffix != partition.Of(region).DNSSuffix && suffix != "amazonaws.com" {
		return Host{}
	}
	if endpoint {
		if id := endpointID(label); id != "" {
			return Host{Kind: HostEndpoint, Region: region, Endpoint: id}
		}
		return Host{}
	}
	if api, id := splitAlias(label); api != "" {
		return Host{Kind: HostAlias, API: api, Region: region, Endpoint: id}
	}
	return Host{Kind: HostAPI, API: label, Region: region}
}

// ResolveAPI returns the API that a request is addressed to. header is the value of x-apigw-api-id, which
// is used only if the host name does not identify an API. AWS does not document which of the two takes
// precedence. region is empty if the host name has none, in which case the listener's region applies.
func ResolveAPI(h Host, header string) (apiID, region string, ok bool) {
	switch {
	case h.Kind == HostAPI || h.Kind == HostAlias:
		return h.API, h.Region, true
	case header != "":
		return header, h.Region, true
	}
	return "", "", false
}

func withoutPort(host string) string {
	if i := strings.LastIndexByte(host, ':'); i >= 0 && strings.IndexByte(host, ':') == i {
		return host[:i]
	}
	// The host has no port, or it is an IPv6 address. An IPv6 address can keep its port, because it never
	// identifies an API.
	return host
}

// lower returns s in lower case. It allocates only if s contains an upper-case letter.
func lower(s string) string {
	for i := range len(s) {
		if s[i] >= 'A' && s[i] <= 'Z' {
			return strings.ToLower(s)
		}
	}
	return s
}

// isLabel says whether s is one plain DNS label.
func isLabel(s string) bool {
	for i := range len(s) {
		if c := s[i]; (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
			return false
		}
	}
	return s != ""
}

// splitAlias splits a label that matches
// ^([a-z0-9]{10})-(vpce-[0-9a-f]{8,17})$.
func splitAlias(label string) (api, endpoint string) {
	const apiLength = 10
	if len(label) <= apiLength || label[apiLength] != '-' || strings.IndexByte(label[:apiLength], '-') >= 0 || !isLabel(label[:apiLength]) {
		return "", ""
	}
	rest := label[apiLength+1:]
	if id := endpointID(rest); id == "" || id != rest {
		return "", ""
	}
	return label[:apiLength], rest
}

// endpointID returns the endpoint id that s starts with, empty if there is
// none. A hyphen or the end of s must follow it.
func endpointID(s string) string {
	if !strings.HasPrefix(s, vpce) {
		return ""
	}
	n := len(vpce)
	for n < len(s) && (s[n] >= '0' && s[n] <= '9' || s[n] >= 'a' && s[n] <= 'f') {
		n++
	}
	if hex := n - len(vpce); hex < 8 || hex > 17 || n < len(s) && s[n] != '-' {
		return ""
	}
	return s[:n]
}

// SplitStage splits a path /{stage}/rest. The rest begins with a slash and is
// "/" if the path ends with the stage. Stage is empty if the path names none.
func SplitStage(rawPath string) (stage, rest string) {
	if rawPath == "" || rawPath[0] != '/' {
		return "", ""
	}
	stage = rawPath[1:]
	if i := strings.IndexByte(stage, '/'); i >= 0 {
		return stage[:i], stage[i:]
	}
	return stage, "/"
}

// OneSlash collapses the leading slashes of a path into one. Clients often join a base URL that ends with a
// slash and a path that begins with one.
func OneSlash(rawPath string) string {
	if strings.HasPrefix(rawPath, "/") && !strings.HasPrefix(rawPath, "//") {
		return rawPath
	}
	return "/" + strings.TrimLeft(rawPath, "/")
}

// IsReservedPath reports whether AWS answers the requests for a path itself, because it serves health checks.
func IsReservedPath(path string) bool { return path == "/ping" || path == "/sping" }
