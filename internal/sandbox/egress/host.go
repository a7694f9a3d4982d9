package egress

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/pattern"
)

// hostKind says what happens to the requests for a host.
type hostKind int

const (
	// An openHost is reached as without Postern.
	openHost hostKind = iota
	// An apiHost is served by the cluster. Every name in AWS's domains is one, unless it is known to be something else.
	apiHost
	// A bucketHost is served by the cluster, except for downloads from buckets that the cluster lacks.
	bucketHost
	// A downloadHost can only be read.
	downloadHost
	// A stageHost belongs to a REST API, which may be real. It is refused.
	stageHost
	// A metadataHost provides the real credentials of an instance or a container. It is refused.
	metadataHost
)

// publicHosts serve files to everybody.
var publicHosts = []string{
	"awscli.amazonaws.com", "checkip.amazonaws.com", "ip-ranges.amazonaws.com", "truststore.pki.rds.amazonaws.com", "corretto.aws",
}

var metadataAddresses = []string{"169.254.169.254", "169.254.170.2", "169.254.170.23", "fd00:ec2::254", "fd00:ec2::23"}

var (
	bucketName   = pattern.Lazy(`(^|\.)s3(-fips|-accelerate|-external-1|-[a-z-]+-\d+)?\.`)
	registryName = pattern.Lazy(`\.d\.codeartifact\.|\.dkr[.-]ecr[.-]|^public\.ecr\.aws$|\.corretto\.aws$|^git-codecommit[.-]`)
	// serverName matches the websites, load balancers and instances on which companies run mirrors.
	serverName = pattern.Lazy(`\.s3-website[.-]|\.elb\.|^ec2-[\d-]+\.`)
)

// kindOf classifies a host name or an address, as servicehost.FromHeader returns it.
func (g *Guard) kindOf(host string) hostKind {
	if address, err := netip.ParseAddr(host); err == nil && slices.Contains(metadataAddresses, address.Unmap().String()) {
		return metadataHost
	}
	isAllowed := slices.ContainsFunc(g.config.AllowedHosts, func(allowed string) bool { return servicehost.FromHeader(allowed) == host })
	switch {
	case strings.HasSuffix(host, "."+g.endpoint.Hostname()):
		// Clients of S3 Control put the account before the endpoint's address.
		return apiHost
	case isAllowed, !servicehost.IsAWS(host), slices.Contains(publicHosts, host):
		return openHost
	case strings.Contains(host, ".execute-api."):
		return stageHost
	case bucketName().MatchString(host) && !strings.Contains(host, ".s3-website"):
		return bucketHost
	case registryName().MatchString(host), serverName().MatchString(host):
		return downloadHost
	}
	return apiHost
}

// isServed reports whether the cluster stands for the host.
func (k hostKind) isServed() bool { return k == apiHost || k == bucketHost }
