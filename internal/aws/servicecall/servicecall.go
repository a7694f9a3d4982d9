// Package servicecall finds the host of AWS for which a request to the cluster's API stands. The package is pure.
package servicecall

import (
	"net/http"
	"strings"

	"github.com/posternhq/postern/internal/aws/awsmodel"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/pattern"
)

const (
	portHTTP  = 80
	portHTTPS = 443
)

// credentialScope matches the region and the service in the credential of a signature.
var credentialScope = pattern.Lazy(`/([a-z0-9-]+)/([\w.-]+)/aws4_request`)

// Destination returns the host and port to which a client in a region would send a request on AWS.
func Destination(r *http.Request, region string) (host string, port int32) {
	host = servicehost.FromHeader(r.Host)
	switch id, _ := lambda.OfURL(r.Host); {
	case servicehost.IsAWS(host) && r.TLS == nil:
		return host, portHTTP
	case servicehost.IsAWS(host):
		return host, portHTTPS
	case id != "":
		return id + ".lambda-url." + region + ".on.aws", portHTTPS
	}
	// An unsigned request is usually for S3, like the response of a custom resource.
	prefix := "s3"
	target := r.Header.Get("X-Amz-Target")
	if scope := credentialScope().FindStringSubmatch(r.Header.Get("Authorization") + r.URL.Query().Get("X-Amz-Credential")); scope != nil {
		region = scope[1]
		prefix = scope[2]
		if service := awsmodel.Requested(prefix, r); service != nil {
			prefix = service.EndpointPrefix
		}
	} else if services := awsmodel.Targeted(target); len(services) > 0 {
		prefix = services[0].EndpointPrefix
	}
	if strings.HasSuffix(target, ".StartSyncExecution") {
		prefix = "sync-" + prefix
	}
	return servicehost.Name(prefix, region), portHTTPS
}
