package validity

import (
	"net/netip"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const elbInvalid = "ValidationError"

func checkBalancer(c *checker, r *statev1.Record) {
	b := r.GetLoadBalancer()
	arn := b.GetBalancer().GetLoadBalancerArn()
	subject := "Load balancer " + c.key.ID
	attributes := balancing.BalancerAttributes(b)
	c.about(elbInvalid, subject, arn)
	c.attributeValues(b.GetAttributes())
	if b.GetBalancer().GetType() == balancing.Application {
		c.require(attributes[loadbalancer.CrossZone] == "true", "%s cannot be changed on an application load balancer", loadbalancer.CrossZone)
		c.about("InvalidSubnet", subject, arn)
		for _, i := range b.GetInterfaces() {
			c.freeAddresses(b.GetBalancer().GetVpcId(), i)
		}
	} else {
		c.oneOf(loadbalancer.CrossZone, attributes[loadbalancer.CrossZone], "true", "false")
	}
	c.about("InvalidConfigurationRequest", subject, arn)
	for _, log := range []string{"access_logs", "connection_logs", "health_check_logs"} {
		if attributes[log+".s3.enabled"] == "true" {
			c.logBucket(b.GetBalancer(), log, attributes[log+".s3.bucket"], attributes[log+".s3.prefix"])
		}
	}
	for _, l := range b.GetListeners() {
		c.listener(r, l)
	}
}

// freeAddresses requires the subnet of an application load balancer's interface to have room for the balancer.
func (c *checker) freeAddresses(vpc string, own *statev1.BalancerInterface) {
	const reserved, needed = 5, 8
	subnet := c.view.Get(c.beside(statev1.Type_TYPE_SUBNET, vpc+"/"+own.GetSubnetId())).GetSubnet()
	cidr, err := netip.ParsePrefix(subnet.GetCidrBlock())
	if err != nil {
		return
	}
	free := 1<<(32-cidr.Bits()) - reserved
	for r := range c.view.List(statev1.Type_TYPE_NETWORK_INTERFACE, c.key.Account, c.key.Region, vpc+"/") {
		if eni := r.GetNetworkInterface(); eni.GetSubnetId() == own.GetSubnetId() && eni.GetNetworkInterfaceId() != own.GetId() {
			free -= max(1, len(eni.GetPrivateIpAddresses()))
		}
	}
	c.require(free >= needed, "Not enough IP space available in %s. ELB requires at least %d free IP addresses in each subnet",
		own.GetSubnetId(), needed)
}

func checkTargetGroup(c *checker, r *statev1.Record) {
	g := r.GetTargetGroup()
	attributes := balancing.GroupAttributes(g)
	c.about(elbInvalid, "Target group "+c.key.ID, g.GetGroup().GetTargetGroupArn())
	c.attributeValues(g.GetAttributes())
	for _, target := range g.GetTargets() {
		zone := target.GetAvailabilityZone()
		c.require(zone == "" || zone == "all" || strings.HasPrefix(zone, c.key.Region),
			"the Availability Zone of the target %s is '%s', and must be all or a zone of %s", target.GetId(), zone, c.key.Region)
	}
	c.code = "InvalidConfigurationRequest"
	if loadbalancer.IsHTTP(g.GetGroup().GetProtocol()) {
		c.applicationGroup(attributes)
		return
	}
	c.oneOf("stickiness.type", attributes["stickiness.type"], "source_ip")
	c.require(attributes["stickiness.enabled"] != "true" || g.GetGroup().GetProtocol() != loadbalancer.TLS,
		"a group with the protocol TLS cannot have stickiness")
	const terminates = loadbalancer.UnhealthyTermination
	c.require(attributes[drainingInterval] == "0" || attributes[terminates] == "false", "%s requires %s to be false", drainingInterval, terminates)
}

func (c *checker) applicationGroup(attributes balancing.Attributes) {
	const cookieName = "stickiness.app_cookie.cookie_name"
	c.oneOf("stickiness.type", attributes["stickiness.type"], "lb_cookie", "app_cookie")
	c.require(!strings.HasPrefix(attributes[cookieName], "AWSALB"), "%s cannot begin with AWSALB", cookieName)
	if attributes["stickiness.enabled"] == "true" {
		c.require(attributes["stickiness.type"] != "app_cookie" || attributes[cookieName] != "", "the type app_cookie requires %s", cookieName)
		c.require(attributes[loadbalancer.CrossZone] != "false", "stickiness requires cross-zone load balancing")
	}
	c.require(attributes[anomalyMitigation] != "on" || attributes[algorithm] == "weighted_random",
		"%s requires the algorithm weighted_random", anomalyMitigation)
	c.require(attributes[slowStart] == "0" || attributes[algorithm] == "round_robin", "%s requires the algorithm round_robin", slowStart)
}
