package resolver

import (
	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/zone"
)

// ForwardRule names the servers that answer for a domain and all names below it, once the DNS clock has
// reached From.
type ForwardRule struct {
	// Domain is in lower case, with a trailing dot.
	Domain string
	From   int64
	// Targets are tried in order. If there are none, the VPC's resolver answers as if there were no rules,
	// which exempts the domain from the rule of a parent domain.
	Targets []message.Target
}

// forwarding returns the servers to which queries for a name are forwarded, or nil if the VPC's resolver
// answers them itself. The rule with the longest matching domain applies. A private zone prevents
// forwarding only if it is more specific than that rule.
func (s *rules) forwarding(name string, at int64) []message.Target {
	if len(s.vpc.Forward) == 0 {
		return nil
	}
	r, p := s.ruleFor(name, at), s.private(name, at)
	if r == nil || p != nil && len(p.Name) > len(r.Domain) {
		return nil
	}
	return r.Targets
}

// ruleFor returns the most specific rule for a name, nil if there is none.
func (s *rules) ruleFor(name string, at int64) *ForwardRule {
	for up, ok := name, true; ok; up, ok = zone.Parent(up) {
		for i := range s.vpc.Forward {
			if r := &s.vpc.Forward[i]; r.Domain == up && r.From <= at {
				return r
			}
		}
	}
	for i := range s.vpc.Forward {
		if r := &s.vpc.Forward[i]; r.Domain == "." && r.From <= at {
			return r
		}
	}
	return nil
}

// forwardTo returns the reply that tells the handler to forward a question to targets.
func forwardTo(targets []message.Target) message.Reply {
	return message.Reply{Rcode: dns.RcodeRefused, Foreign: true, Targets: targets}
}
