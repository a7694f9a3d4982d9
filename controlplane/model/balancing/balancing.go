// Package balancing looks up load balancers, target groups and certificates in a View, and knows their
// attributes. Everything in it is a pure function.
//
// Package service/elbv2 writes the records, and package model/reach traces connections through them.
package balancing

import (
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// The types and schemes of load balancers.
const (
	Application    = "application"
	Network        = "network"
	Internal       = "internal"
	InternetFacing = "internet-facing"
)

// ResourceOf splits the last part of an ARN at its slashes, for example into "targetgroup", a name and an id.
func ResourceOf(arn string) []string {
	parts := strings.SplitN(arn, ":", 6)
	return strings.Split(parts[len(parts)-1], "/")
}

// KeyOf returns the key of the record that holds the resource with the given ARN in an account and region.
// Listeners and rules are part of their load balancer's record. The result is the zero Key for any other ARN.
func KeyOf(account, region, arn string) state.Key {
	key := state.Key{Account: account, Region: region}
	switch parts := ResourceOf(arn); {
	case parts[0] == "targetgroup" && len(parts) == 3:
		key.Type = statev1.Type_TYPE_TARGET_GROUP
		key.ID = parts[1]
	case parts[0] == "certificate" && len(parts) == 2:
		key.Type = statev1.Type_TYPE_ACM_CERTIFICATE
		key.ID = parts[1]
	case parts[0] == "loadbalancer" && len(parts) == 4,
		parts[0] == "listener" && len(parts) == 5,
		parts[0] == "listener-rule" && len(parts) == 6:
		key.Type = statev1.Type_TYPE_LOAD_BALANCER
		key.ID = parts[2]
	default:
		return state.Key{}
	}
	return key
}

// Find returns the record of the load balancer, target group or certificate with the given ARN. It returns
// nil unless the resource exists in the account and region.
func Find(v *state.View, account, region, arn string) *statev1.Record {
	key := KeyOf(account, region, arn)
	if key.ID == "" {
		return nil
	}
	r := v.Get(key)
	switch arn {
	case r.GetLoadBalancer().GetBalancer().GetLoadBalancerArn(),
		r.GetTargetGroup().GetGroup().GetTargetGroupArn(),
		r.GetAcmCertificate().GetDetail().GetCertificateArn():
		return r
	}
	return nil
}

// Beside is like Find, for a resource in the same account and region as the record r.
func Beside(v *state.View, r *statev1.Record, arn string) *statev1.Record {
	return Find(v, r.GetKey().GetAccount(), r.GetKey().GetRegion(), arn)
}

// ListenerOn returns the listener on a port, or nil if there is none.
func ListenerOn(b *statev1.LoadBalancer, port int32) *statev1.Listener {
	for _, l := range b.GetListeners() {
		if l.GetListener().GetPort() == port {
			return l
		}
	}
	return nil
}

// Rules returns the rules of a listener in order of priority, followed by its default rule.
func Rules(l *statev1.Listener) []*elbv2v1.Rule {
	var all []*elbv2v1.Rule
	for _, r := range l.GetRules() {
		all = append(all, r.GetRule())
	}
	arn := l.GetListener().GetListenerArn()
	id := arn[strings.LastIndexByte(arn, '/')+1:]
	return append(all, &elbv2v1.Rule{
		RuleArn:   new(RuleARN(arn, id)),
		Priority:  new("default"),
		Actions:   l.GetListener().GetDefaultActions(),
		IsDefault: new(true),
	})
}

// RuleARN returns the ARN of a listener's rule.
func RuleARN(listenerARN, id string) string {
	return strings.Replace(listenerARN, ":listener/", ":listener-rule/", 1) + "/" + id
}

// Groups returns the sorted ARNs of the target groups to which a load balancer forwards.
func Groups(b *statev1.LoadBalancer) []string {
	var arns []string
	for _, l := range b.GetListeners() {
		for _, rule := range Rules(l) {
			for _, g := range loadbalancer.Action(rule).GetForwardConfig().GetTargetGroups() {
				arns = append(arns, g.GetTargetGroupArn())
			}
		}
	}
	slices.Sort(arns)
	return slices.Compact(arns)
}

// Certificates returns the ARNs of a listener's certificates, beginning with the default certificate.
func Certificates(l *statev1.Listener) []string {
	var arns []string
	for _, c := range l.GetListener().GetCertificates() {
		arns = append(arns, c.GetCertificateArn())
	}
	return append(arns, l.GetCertificates()...)
}

// UserOf returns the load balancer that forwards to a target group, or nil. A group has at most one.
func UserOf(v *state.View, group *statev1.Record) *statev1.Record {
	k, g := group.GetKey(), group.GetTargetGroup().GetGroup()
	for r := range v.List(statev1.Type_TYPE_LOAD_BALANCER, k.GetAccount(), k.GetRegion(), "") {
		b := r.GetLoadBalancer()
		if b.GetBalancer().GetVpcId() == g.GetVpcId() && slices.Contains(Groups(b), g.GetTargetGroupArn()) {
			return r
		}
	}
	return nil
}

// TrafficPort is the value of HealthCheckPort that selects each target's own port.
const TrafficPort = "traffic-port"

// CheckPort returns the port on which a target's health is checked.
func CheckPort(g *elbv2v1.TargetGroup, target *elbv2v1.TargetDescription) int32 {
	if port, err := strconv.ParseInt(g.GetHealthCheckPort(), 10, 32); err == nil {
		return int32(port)
	}
	return target.GetPort()
}

// AllZones is the availability zone of a target outside the load balancer's VPC.
const AllZones = "all"

// TagsOf returns a pointer to the tags of the resource with the given ARN in the record r. It returns nil
// if r does not hold that resource.
func TagsOf(r *statev1.Record, arn string) *map[string]string {
	if g := r.GetTargetGroup(); g != nil && g.GetGroup().GetTargetGroupArn() == arn {
		return &g.Tags
	}
	if c := r.GetAcmCertificate(); c != nil && c.GetDetail().GetCertificateArn() == arn {
		return &c.Tags
	}
	b := r.GetLoadBalancer()
	if b != nil && b.GetBalancer().GetLoadBalancerArn() == arn {
		return &b.Tags
	}
	for _, l := range b.GetListeners() {
		if l.GetListener().GetListenerArn() == arn {
			return &l.Tags
		}
		for _, rule := range l.GetRules() {
			if rule.GetRule().GetRuleArn() == arn {
				return &rule.Tags
			}
		}
	}
	return nil
}
