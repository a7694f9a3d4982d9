package awshttp

import (
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/api/labhttp"
	"github.com/posternhq/postern/internal/aws/awsmodel"
)

// destinationKind says which kind of server handles a request.
type destinationKind uint8

const (
	// toOwnService sends the request to one of Postern's gRPC services. Requests that name no AWS service
	// also take this route, and are refused there.
	toOwnService destinationKind = iota
	// toS3 is Postern's S3, which has an HTTP handler of its own.
	toS3
	// toOtherServer is a server that --other-services names.
	toOtherServer
	// toMissingService is a service of AWS that neither Postern nor another server provides.
	toMissingService
	// toLab is one of the routes for waiting, faults and the DNS clock.
	toLab
)

// destination is where a request goes.
type destination struct {
	kind destinationKind
	// service is the signing name of the request's service, unless that is one of Postern's gRPC services.
	service string
	// missing identifies the operation if kind is toMissingService.
	missing *foreignCall
}

// destinationOf classifies a request. A server that replaces S3 takes precedence over Postern's own.
func (g *Gateway) destinationOf(r *http.Request, c *callInfo, query url.Values) destination {
	to := destination{service: g.foreignServiceSigningName(r, c)}
	switch {
	// A request for another service is not meant for these routes. In S3, for example, the path is an object's key.
	case g.lab != nil && labhttp.Has(r.URL.Path) && (to.service == "" || to.service == ownSigningName):
		to.kind = toLab
	case to.service == "s3" && g.Serves("s3"):
		to.kind = toS3
	case to.service != "" && g.forward.Has(to.service):
		to.kind = toOtherServer
	case len(g.services[c.service]) == 0:
		if f := identifyForeignCall(r, c, query); f != nil && len(g.services[f.service.SigningName]) == 0 {
			to.kind = toMissingService
			to.missing = f
		}
	}
	return to
}

// foreignServiceSigningName returns the signing name of a request's service. It returns "" if the service is unknown
// or is one of Postern's gRPC services.
func (g *Gateway) foreignServiceSigningName(r *http.Request, c *callInfo) string {
	if c.service != "" {
		if other, _ := g.matchUnimplementedService(r, c.service); other == nil && len(g.services[c.service]) > 0 {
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
	// Recognize an unsigned S3 request by its host name, because public objects are read without a
	// signature.
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = r.Host
	}
	if slices.Contains(strings.Split(strings.ToLower(host), "."), "s3") {
		return "s3"
	}
	return ""
}
