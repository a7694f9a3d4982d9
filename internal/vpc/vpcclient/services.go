package vpcclient

import (
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/vpc/intercept"
)

// Services holds the listeners that receive an intercepted program's requests to the host names of
// AWS's services, such as sts.us-west-2.amazonaws.com.
type Services struct {
	HTTP, HTTPS netip.AddrPort
}

// servicesAddress is the address that the host names of services resolve to. It is on loopback, so a
// connection that escapes interception still can't leave the machine, and outside the ranges of VPCs.
var servicesAddress = netip.AddrFrom4([4]byte{127, 0, 65, 1})

const portHTTP = 80

// route returns where a connection to servicesAddress leads.
func (s *Services) route(port uint16) (intercept.Route, error) {
	switch port {
	case portHTTP:
		return intercept.Route{To: s.HTTP}, nil
	case portHTTPS:
		return intercept.Route{To: s.HTTPS}, nil
	}
	return intercept.Route{}, fail(failUnreachable,
		"connect to port %d of a host of AWS: these host names lead to Postern, which serves them only on ports 80 and 443", port)
}

// awsDomains lists the domains of AWS's services. The domain aws includes the dual-stack endpoints
// under api.aws and the URLs of functions under on.aws.
var awsDomains = append(partition.Suffixes(), "aws", "amazonwebservices.com.cn", "amazoncognito.com")

// IsAWSName reports whether a host name is in a domain of AWS's services.
func IsAWSName(name string) bool {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	return slices.ContainsFunc(awsDomains, func(domain string) bool { return strings.HasSuffix(name, "."+domain) })
}

// isServiceName reports whether name is the host name of an AWS service, whose requests go to the listeners
// in Services. The names of APIs, VPC endpoints and load balancers do not count, because the simulated DNS
// resolves them.
func isServiceName(name string) bool {
	return IsAWSName(name) && !strings.Contains(strings.ToLower(name), ".execute-api.") && !loadbalancer.IsHost(name)
}

// questionName returns the name that a query asks for, or "" if the query is malformed.
func questionName(query []byte) string {
	var m dnsmessage.Message
	if m.Unpack(query) != nil || len(m.Questions) != 1 {
		return ""
	}
	return m.Questions[0].Name.String()
}

// answerForService returns the response to a well-formed query for the host name of a service.
func answerForService(query []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(withoutRecords(query, dnsmessage.RCodeSuccess, false)); err != nil {
		return nil, err
	}
	if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
			Body:   &dnsmessage.AResource{A: servicesAddress.As4()},
		}}
	}
	return m.Pack()
}
