package access

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// findStrayNames returns a doubt for each stray name by which no request gets anywhere. A stray name is a name of the
// project's DNS records that leads to an endpoint, directly or through a load balancer, and is no custom domain name.
func (s *survey) findStrayNames() (findings []*adminv1.Finding, err error) {
	for _, host := range slices.Sorted(maps.Keys(s.records().targets)) {
		if strings.HasSuffix(host, ".amazonaws.com") || s.isCustomDomain(host) {
			continue
		}
		stopped, err := s.tryStrayName(s.namesAt(host))
		if err != nil {
			return nil, err
		}
		if example := furthest(stopped); example != nil {
			f := s.findingOf(strayName, example, "The name "+host+" leads to an endpoint, but is no custom domain name.")
			f.Subject = host
			f.Fix = "Create a custom domain name for it, with a mapping. Accept this doubt if clients name the API in a header. " +
				"Otherwise: " + f.GetFix()
			findings = append(findings, f)
		}
	}
	return findings, nil
}

// isCustomDomain reports whether a custom domain name serves a name, or one of the names that a wildcard stands for.
func (s *survey) isCustomDomain(host string) bool {
	_, parent, _ := strings.Cut(host, ".")
	for r := range s.View.All(statev1.Type_TYPE_DOMAIN_NAME) {
		domain := strings.ToLower(r.GetDomainName().GetDomain().GetDomainName())
		if domain == host || domain == "*."+parent || host == "*."+parent && strings.HasSuffix(domain, "."+parent) {
			return true
		}
	}
	return false
}

// namesAt returns a host with the port of each endpoint and listener to which its records lead. It returns nothing for a
// name that only serves as the target of a custom domain name.
func (s *survey) namesAt(host string) (names []Name) {
	for other, values := range s.records().targets {
		if slices.Contains(values, host) && (s.isCustomDomain(other) || strings.HasSuffix(other, ".amazonaws.com")) {
			return nil
		}
	}
	chain := s.records().chainOf(host)
	example := strings.Replace(host, "*", "any", 1)
	isEndpoint := func(target string) bool {
		isItsName := func(e *endpoint) bool { return strings.HasPrefix(target, e.GetVpcEndpointId()+"-") }
		return slices.ContainsFunc(s.network.endpoints, isItsName) || len(s.network.endpointsAt(target)) > 0 || s.apiNamed(target) != nil
	}
	if slices.ContainsFunc(chain, isEndpoint) {
		names = append(names, Name{Host: example})
	}
	for _, l := range s.network.listeners {
		if slices.Contains(chain, strings.ToLower(l.host)) {
			names = append(names, Name{Host: fmt.Sprintf("%s:%d", example, l.port), plainHTTP: l.plainHTTP})
		}
	}
	return names
}

// tryStrayName sends a request for each private stage to some names, with and without the stage in its path. It returns the
// attempts, or nothing if one of them arrives at an API or at another server.
func (s *survey) tryStrayName(names []Name) (stopped []*attempt, err error) {
	if len(names) == 0 || len(s.SilentEdges) > 0 {
		return nil, nil
	}
	var requests []attempt
	for _, a := range s.apis {
		for _, one := range a.stages() {
			if !a.isPrivate || len(one.requests) == 0 {
				continue
			}
			for _, name := range names {
				requests = append(requests, attempt{stage: one, name: name, request: one.requests[0]})
				name.base = "/" + one.name
				requests = append(requests, attempt{stage: one, name: name, request: one.requests[0]})
			}
		}
	}
	for _, c := range s.callers {
		for _, one := range c.clients() {
			for _, a := range requests {
				a.client = one
				if a.Trace, err = s.explainExample(a.request).Trace(a.stage.api.id, one.Client, a.name, a.request); err != nil {
					return nil, err
				}
				if a.enters() || slices.ContainsFunc(a.Paths, reachesTarget) {
					return nil, nil
				}
				if a.Verdict == Blocked {
					stopped = append(stopped, &a)
				}
				// No other request of this client gets further.
				if a.stoppedAt() == hopkind.Name {
					break
				}
			}
		}
	}
	return stopped, nil
}

// reachesTarget reports whether a load balancer passes a request to a server other than an endpoint.
func reachesTarget(p *Path) bool {
	isTarget := func(h *adminv1.Hop) bool { return h.GetKind() == reach.KindTarget }
	return lacksProgram(p) || p.GetReached() && slices.ContainsFunc(p.GetHops(), isTarget)
}
