// Package servicehost builds and parses the host names of AWS's services, such as sts.us-west-2.amazonaws.com.
// The package is pure.
package servicehost

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
)

// OriginHeader carries the token that tells a node by which way a function's request has reached a service.
const OriginHeader = "X-Postern-Origin"

// domains lists the domains of AWS's services. The domain aws includes the dual-stack endpoints
// under api.aws and the URLs of functions under on.aws.
var domains = append(partition.Suffixes(), "aws", "amazonwebservices.com.cn", "amazoncognito.com",
	"amazonwebservices.eu", "aws.ic.gov", "aws.scloud", "cloud-aws.adc-e.uk", "aws.hci.ic.gov", "signin.aws.amazon.com")

// IsAWS reports whether a host name is in a domain of AWS's services.
func IsAWS(name string) bool {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	return slices.ContainsFunc(domains, func(domain string) bool { return strings.HasSuffix(name, "."+domain) })
}

// FromHeader returns the name in a Host header, in lower case and without a port or a final dot.
func FromHeader(host string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: host}).Hostname()), ".")
}

// IsService reports whether name is the host name of an AWS service. The names of APIs, of their VPC endpoints and
// of load balancers do not count, because the simulated DNS resolves them.
func IsService(name string) bool {
	return IsAWS(name) && !strings.Contains(strings.ToLower(name), ".execute-api.") && !loadbalancer.IsHost(name)
}

// Name returns the regional host name of the service with an endpoint prefix, such as "api.ecr".
func Name(prefix, region string) string {
	return prefix + "." + region + "." + partition.Of(region).DNSSuffix
}

// Host is a parsed host name.
type Host struct {
	// Service is the end of the name of the VPC endpoint service for the host, such as "ecr.api". It is empty if no
	// VPC endpoint serves the name, as for the global name sts.amazonaws.com.
	Service string
	// Region is empty for the global name of a bucket, which leads to the bucket's region.
	Region string
	// Endpoint is the ID of the VPC endpoint to which the name belongs, or "".
	Endpoint string
}

var (
	regionalName = pattern.Lazy(`^(.+)[.-]([a-z]{2}(?:-gov|-iso[a-z]?)?-[a-z]+-\d+)\.`)
	endpointName = pattern.Lazy(`(?:^|\.)(vpce-[0-9a-f]+)-.*\.vpce\.`)
)

// renamed maps the prefixes of host names to endpoint services, where they differ.
var renamed = map[string]string{
	"ddb":              "dynamodb",
	"firehose":         "kinesis-firehose",
	"kinesis":          "kinesis-streams",
	"control-kinesis":  "kinesis-streams",
	"data-kinesis":     "kinesis-streams",
	"lambda-url":       "",
	"s3":               "s3",
	"streams.dynamodb": "dynamodb-streams",
}

// Parse parses a host name in lower case. It returns the zero Host for a name outside of AWS's domains.
func Parse(name string) Host {
	if !IsAWS(name) {
		return Host{}
	}
	if found := endpointName().FindStringSubmatch(name); found != nil {
		return Host{Endpoint: found[1]}
	}
	if strings.HasSuffix(name, ".s3.amazonaws.com") {
		return Host{Service: "s3"}
	}
	if name == "s3.amazonaws.com" {
		return Host{Service: "s3", Region: "us-east-1"}
	}
	found := regionalName().FindStringSubmatch(name)
	if found == nil {
		return Host{}
	}
	prefix := strings.TrimSuffix(found[1], ".dualstack")
	for end, service := range renamed {
		// The labels before these prefixes name a bucket, an account or a function.
		if strings.HasSuffix("."+prefix, "."+end) {
			return Host{Service: service, Region: found[2]}
		}
	}
	labels := strings.Split(prefix, ".")
	slices.Reverse(labels)
	return Host{Service: strings.Join(labels, "."), Region: found[2]}
}

// privatePrefixes maps endpoint services to the prefixes of their private DNS names, where the two differ.
var privatePrefixes = map[string]string{
	"codeartifact.api":          "codeartifact",
	"codeartifact.repositories": "d.codeartifact",
	"ecs-agent":                 "ecs-a",
	"ecs-telemetry":             "ecs-t",
	"kinesis-firehose":          "firehose",
	"kinesis-streams":           "kinesis",
}

// ServesAPIs reports whether an endpoint service, such as com.amazonaws.us-west-2.execute-api, is API Gateway's. Edges serve only
// the endpoints for that service.
func ServesAPIs(endpointService string) bool {
	return strings.HasSuffix(endpointService, ".execute-api")
}

// PrivateDomain returns the private DNS name of one of AWS's endpoint services, such as api.ecr.us-west-2.amazonaws.com
// for com.amazonaws.us-west-2.ecr.api.
func PrivateDomain(endpointService, region string) string {
	_, service, _ := strings.Cut(endpointService, "."+region+".")
	labels := strings.Split(service, ".")
	slices.Reverse(labels)
	return Name(cmp.Or(privatePrefixes[service], strings.Join(labels, ".")), region)
}
