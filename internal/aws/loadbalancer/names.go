package loadbalancer

import (
	"strings"

	"github.com/posternhq/postern/internal/aws/partition"
)

// The protocols of listeners, target groups and health checks.
const (
	HTTP  = "HTTP"
	HTTPS = "HTTPS"
	TCP   = "TCP"
	TLS   = "TLS"
)

// IsHTTP reports whether a protocol carries HTTP requests.
func IsHTTP(protocol string) bool { return protocol == HTTP || protocol == HTTPS }

// IsEncrypted reports whether connections of a protocol begin with a TLS handshake.
func IsEncrypted(protocol string) bool { return protocol == HTTPS || protocol == TLS }

// The states of a target.
const (
	Initial   = "initial"
	Healthy   = "healthy"
	Unhealthy = "unhealthy"
	Unused    = "unused"
	// Draining is the state of a deregistered target, and UnhealthyDraining that of an unhealthy target, while it keeps
	// its open connections.
	Draining          = "draining"
	UnhealthyDraining = "unhealthy.draining"
)

// HasFailed reports whether a target in a state has failed its health checks.
func HasFailed(state string) bool { return state == Unhealthy || state == UnhealthyDraining }

// The attributes that affect how a load balancer treats traffic.
const (
	IdleTimeout    = "idle_timeout.timeout_seconds"
	TCPIdleTimeout = "tcp.idle_timeout.seconds"
	CrossZone      = "load_balancing.cross_zone.enabled"
	HTTP2          = "routing.http2.enabled"
	PreserveHost   = "routing.http.preserve_host_header.enabled"
	ForwardedFor   = "routing.http.xff_header_processing.mode"
	ClientPort     = "routing.http.xff_client_port.enabled"
	ProxyProtocol  = "proxy_protocol_v2.enabled"
	ServerHeader   = "routing.http.response.server.enabled"

	DeregistrationDelay       = "deregistration_delay.timeout_seconds"
	DeregistrationTermination = "deregistration_delay.connection_termination.enabled"
	UnhealthyTermination      = "target_health_state.unhealthy.connection_termination.enabled"
	UnhealthyDrainingInterval = "target_health_state.unhealthy.draining_interval_seconds"
)

// Domain returns the domain that contains the DNS names of a region's application load balancers, or of
// its network load balancers.
func Domain(region string, network bool) string {
	suffix := partition.Of(region).DNSSuffix
	if network {
		return "elb." + region + "." + suffix
	}
	return region + ".elb." + suffix
}

// IsHost reports whether a host name in a domain of AWS has the form of a load balancer's DNS name.
func IsHost(name string) bool { return strings.Contains(strings.ToLower(name), ".elb.") }

// Covering returns the one of a certificate's names that covers a host, or "" if none does.
func Covering(names []string, host string) string {
	_, parent, _ := strings.Cut(host, ".")
	for _, name := range names {
		if strings.EqualFold(name, host) || strings.EqualFold(name, "*."+parent) {
			return name
		}
	}
	return ""
}

// CrossesZones reports whether a target group gets traffic from the load balancer's interfaces in all
// availability zones, given the attributes of the balancer and of the group.
func CrossesZones(balancer, group map[string]string) bool {
	if own := group[CrossZone]; own == "true" || own == "false" {
		return own == "true"
	}
	return balancer[CrossZone] == "true"
}
