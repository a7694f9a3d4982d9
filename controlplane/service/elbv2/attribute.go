package elbv2

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// pair is an attribute or a tag.
type pair interface {
	GetKey() string
	GetValue() string
}

// pairs converts a map to a list that is sorted by key.
func pairs[P pair](all map[string]string, newPair func(key, value *string) P) []P {
	var list []P
	for _, key := range slices.Sorted(maps.Keys(all)) {
		list = append(list, newPair(&key, new(all[key])))
	}
	return list
}

const maxAttributeLength = 1024

// setAttributes validates attributes and stores them in the map that stored points to. known holds the
// resource's current attributes.
func setAttributes[P pair](w *write, stored *map[string]string, known balancing.Attributes, given []P) error {
	for _, a := range given {
		key, value := a.GetKey(), a.GetValue()
		current, ok := known[key]
		if !ok {
			return invalid("The attribute key '%s' is not recognized for this type of resource", key)
		}
		if err := checkAttribute(key, value, current); err != nil {
			return err
		}
		if key == "stickiness.enabled" && value == "true" {
			w.warnings = append(w.warnings, noStickiness)
		}
		if key == "zonal_shift.config.enabled" && value == "true" {
			w.warnings = append(w.warnings, noZonalShift)
		}
		if key == "dns_record.client_routing_policy" && value != "any_availability_zone" {
			w.warnings = append(w.warnings, noZonalAffinity)
		}
		if *stored == nil {
			*stored = map[string]string{}
		}
		(*stored)[key] = value
	}
	return nil
}

const (
	noStickiness    = "Postern does not implement stickiness: requests are distributed among all healthy targets"
	noZonalShift    = "Postern does not implement zonal shifts: to test the loss of a zone, run postern fault add zone ZONE down"
	noZonalAffinity = "Postern does not implement zonal affinity: the DNS name lists the addresses of all healthy zones"
)

func checkAttribute(key, value, current string) error {
	oneOf := func(values ...string) error {
		if !slices.Contains(values, value) {
			return invalid("The value of '%s' must be one of %q, but was '%s'", key, values, value)
		}
		return nil
	}
	between := func(least, most int) error {
		if n, err := strconv.Atoi(value); err != nil || n < least || n > most {
			return invalid("The value of '%s' must be between %d and %d, but was '%s'", key, least, most, value)
		}
		return nil
	}
	switch {
	case len(value) > maxAttributeLength:
		return invalid("The value of '%s' must have at most %d characters", key, maxAttributeLength)
	case key == loadbalancer.IdleTimeout:
		return between(1, 4000)
	case key == loadbalancer.TCPIdleTimeout:
		return between(60, 6000)
	case key == loadbalancer.ForwardedFor:
		return oneOf("append", "preserve", "remove")
	case key == loadbalancer.CrossZone:
		return oneOf("true", "false", "use_load_balancer_configuration")
	case current == "true", current == "false":
		return oneOf("true", "false")
	}
	return nil
}

func balancerAttributes(b *statev1.LoadBalancer) []*elbv2v1.LoadBalancerAttribute {
	return pairs(balancing.BalancerAttributes(b), func(key, value *string) *elbv2v1.LoadBalancerAttribute {
		return &elbv2v1.LoadBalancerAttribute{Key: key, Value: value}
	})
}

func (s *server) DescribeLoadBalancerAttributes(
	ctx context.Context, req *elbv2v1.DescribeLoadBalancerAttributesRequest,
) (*elbv2v1.DescribeLoadBalancerAttributesResponse, error) {
	in, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	r, err := in.balancer(req.GetLoadBalancerArn())
	return &elbv2v1.DescribeLoadBalancerAttributesResponse{Attributes: balancerAttributes(r.GetLoadBalancer())}, err
}

func (s *server) ModifyLoadBalancerAttributes(
	ctx context.Context, req *elbv2v1.ModifyLoadBalancerAttributesRequest,
) (*elbv2v1.ModifyLoadBalancerAttributesResponse, error) {
	return editBalancer(ctx, s, req, req.GetLoadBalancerArn(), func(
		w *write, b *statev1.LoadBalancer,
	) (*elbv2v1.ModifyLoadBalancerAttributesResponse, error) {
		err := setAttributes(w, &b.Attributes, balancing.BalancerAttributes(b), req.GetAttributes())
		return &elbv2v1.ModifyLoadBalancerAttributesResponse{Attributes: balancerAttributes(b)}, err
	})
}

func groupAttributes(g *statev1.TargetGroup) []*elbv2v1.TargetGroupAttribute {
	return pairs(balancing.GroupAttributes(g), func(key, value *string) *elbv2v1.TargetGroupAttribute {
		return &elbv2v1.TargetGroupAttribute{Key: key, Value: value}
	})
}

func (s *server) DescribeTargetGroupAttributes(
	ctx context.Context, req *elbv2v1.DescribeTargetGroupAttributesRequest,
) (*elbv2v1.DescribeTargetGroupAttributesResponse, error) {
	in, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	r, err := in.group(req.GetTargetGroupArn())
	return &elbv2v1.DescribeTargetGroupAttributesResponse{Attributes: groupAttributes(r.GetTargetGroup())}, err
}

func (s *server) ModifyTargetGroupAttributes(
	ctx context.Context, req *elbv2v1.ModifyTargetGroupAttributesRequest,
) (*elbv2v1.ModifyTargetGroupAttributesResponse, error) {
	return editGroup(ctx, s, req, req.GetTargetGroupArn(), func(
		w *write, g *statev1.TargetGroup,
	) (*elbv2v1.ModifyTargetGroupAttributesResponse, error) {
		err := setAttributes(w, &g.Attributes, balancing.GroupAttributes(g), req.GetAttributes())
		return &elbv2v1.ModifyTargetGroupAttributesResponse{Attributes: groupAttributes(g)}, cmp.Or(err, checkPreservation(g))
	})
}

func checkPreservation(g *statev1.TargetGroup) error {
	switch kind := g.GetGroup().GetTargetType(); {
	case kind == balancing.TargetIP && balancing.PreservesClients(g):
		return apierr.Unsupported("Postern does not implement %s for the target type ip. "+
			"AWS does not support it for the addresses of VPC endpoints either", balancing.PreserveClientIP)
	case kind == balancing.TargetALB && !balancing.PreservesClients(g):
		return misconfigured("%s cannot be turned off for the target type alb", balancing.PreserveClientIP)
	}
	return nil
}

func listenerAttributes(l *statev1.Listener) []*elbv2v1.ListenerAttribute {
	return pairs(balancing.ListenerAttributes(l), func(key, value *string) *elbv2v1.ListenerAttribute {
		return &elbv2v1.ListenerAttribute{Key: key, Value: value}
	})
}

func (s *server) DescribeListenerAttributes(
	ctx context.Context, req *elbv2v1.DescribeListenerAttributesRequest,
) (*elbv2v1.DescribeListenerAttributesResponse, error) {
	l, err := s.readListener(ctx, req.GetListenerArn())
	return &elbv2v1.DescribeListenerAttributesResponse{Attributes: listenerAttributes(l)}, err
}

func (s *server) ModifyListenerAttributes(
	ctx context.Context, req *elbv2v1.ModifyListenerAttributesRequest,
) (*elbv2v1.ModifyListenerAttributesResponse, error) {
	return editListener(ctx, s, req, req.GetListenerArn(), func(
		w *write, _ *statev1.LoadBalancer, l *statev1.Listener,
	) (*elbv2v1.ModifyListenerAttributesResponse, error) {
		err := setAttributes(w, &l.Attributes, balancing.ListenerAttributes(l), req.GetAttributes())
		return &elbv2v1.ModifyListenerAttributesResponse{Attributes: listenerAttributes(l)}, err
	})
}
