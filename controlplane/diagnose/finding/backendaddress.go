package finding

import (
	"maps"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/dataplane/route/destination"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// An integration without a VPC link calls its backend from the internet. These rules find the backends that belong to
// the project, but cannot be reached from there.

const useLink = "Correct the URI, or call the backend through a VPC link."

// privateBackends finds the backends that are never on the internet, such as internal load balancers.
func privateBackends(r *review) (found []problem) {
	for _, call := range r.callsWithoutLink() {
		if obstacle := r.describePrivateHost(call.url.Hostname()); obstacle != "" {
			found = append(found, call.stoppedBy(obstacle).withFix(useLink))
		}
	}
	return found
}

// stoppedBackends finds the other backends that a plain request does not reach. That is no fault, because real requests
// have other parameters and headers, and DNS records outside the project could lead there.
func stoppedBackends(r *review) (found []problem) {
	for _, call := range r.callsWithoutLink() {
		if r.describePrivateHost(call.url.Hostname()) != "" {
			continue
		}
		if obstacle := r.describeStopFromInternet(call.url, call.request); obstacle != "" {
			found = append(found, call.stoppedBy(obstacle))
		}
	}
	return found
}

// backendCall is the request that the integration of an attempt sends from the internet.
type backendCall struct {
	of      *access.Attempt
	url     *url.URL
	request *adminv1.ExplainConnectionRequest
}

func (c backendCall) stoppedBy(obstacle string) problem {
	cause := c.of.Request.Method.String() + " calls " + c.url.Hostname() + " without a VPC link, but " + obstacle + "."
	return problem{subject: c.of.Stage.String(), cause: cause, command: access.Command(c.request)}
}

// callsWithoutLink returns each call once. It leaves out private addresses, about which the trace has a doubt.
func (r *review) callsWithoutLink() (calls []backendCall) {
	seen := map[string]bool{}
	for _, a := range r.passingAttempts() {
		for _, u := range urlsWithoutLink(a) {
			request := backendRequest(a, u)
			key := request.GetMethod() + " " + u.String()
			if !hasPrivateAddress(u) && !seen[key] {
				seen[key] = true
				calls = append(calls, backendCall{a, u, request})
			}
		}
	}
	return calls
}

// urlsWithoutLink returns the URLs that the attempt's integration calls over the internet, for the stage and for its canary.
func urlsWithoutLink(a *access.Attempt) (urls []*url.URL) {
	stage := a.Stage.Record.GetStage()
	ofCanary := map[string]string{}
	maps.Copy(ofCanary, stage.GetVariables().GetEntries())
	maps.Copy(ofCanary, stage.GetCanarySettings().GetStageVariableOverrides().GetEntries())
	add := func(d *access.Deployment, variables map[string]string) {
		m, _ := d.MethodOf(a.Request)
		uri := m.GetMethodIntegration().GetUri()
		for name, value := range variables {
			uri = strings.ReplaceAll(uri, "${stageVariables."+name+"}", value)
		}
		if u, err := url.Parse(uri); err == nil && u.Host != "" && !m.UsesLink() {
			// A load balancer has the same addresses under both names.
			u.Host = strings.TrimPrefix(strings.ToLower(u.Host), "dualstack.")
			urls = append(urls, u)
		}
	}
	add(a.Stage.Deployments[0], stage.GetVariables().GetEntries())
	if stage.GetCanarySettings().GetPercentTraffic() > 0 {
		add(a.Stage.Deployments[len(a.Stage.Deployments)-1], ofCanary)
	}
	return urls
}

// callsPrivateAddress reports whether an integration without a VPC link has an address that AWS cannot reach, and that is
// not the user's own machine either.
func callsPrivateAddress(a *access.Attempt) bool {
	return slices.ContainsFunc(urlsWithoutLink(a), hasPrivateAddress)
}

func hasPrivateAddress(u *url.URL) bool {
	host := u.Hostname()
	if address, err := netip.ParseAddr(host); err == nil {
		return address.IsPrivate()
	}
	return host != "host.docker.internal" && slices.Contains([]string{".internal", ".local"}, path.Ext(host))
}

// backendRequest returns the request that the attempt's integration sends from the internet to a URL.
func backendRequest(a *access.Attempt, u *url.URL) *adminv1.ExplainConnectionRequest {
	m, _ := a.Stage.Deployments[0].MethodOf(a.Request)
	target := u.Scheme + "://" + u.Host + destination.ExamplePath(u.Path)
	request := &adminv1.ExplainConnectionRequest{Client: access.Internet, Target: target}
	request.Method = m.GetMethodIntegration().GetHttpMethod()
	if request.GetMethod() == "" || request.GetMethod() == "ANY" {
		request.Method = a.Request.Verb
	}
	return request
}

// describePrivateHost says which private resource has a host name. It returns "" if there is none.
func (c *check) describePrivateHost(host string) string {
	switch {
	case strings.HasSuffix(host, ".vpce.amazonaws.com"):
		return "that is a VPC endpoint"
	case c.schemeOfBalancer(host) == balancing.Internal:
		return "that is an internal load balancer"
	case slices.Contains(c.APINamed(host).GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE"):
		return "that is a private API"
	}
	return ""
}

// describeStopFromInternet says where a request from the internet to one of the project's hosts stops. It returns "" if the
// request arrives, or if the host lies outside the project.
func (c *check) describeStopFromInternet(u *url.URL, request *adminv1.ExplainConnectionRequest) string {
	host := u.Hostname()
	inPublicZone, inPrivateZone := c.zonesContain(host)
	if !inPublicZone && !inPrivateZone && c.schemeOfBalancer(host) == "" && c.APINamed(host) == nil {
		return ""
	}
	response, err := c.Explain(request)
	if err != nil {
		return "a request from the internet could not be followed"
	}
	for _, p := range response.GetPaths() {
		i := slices.IndexFunc(p.GetHops(), access.Blocks)
		if i < 0 {
			continue
		}
		hop := p.GetHops()[i]
		// The empty cases are stops that say nothing about real requests.
		switch {
		case hop.GetKind() == hopkind.Name && !inPublicZone && inPrivateZone:
			return "that name is only in a private hosted zone"
		case leavesProject(p, hop) && c.APINamed(host) == nil:
		case hop.GetKind() == hopkind.Validator || access.ConcernsBackend(hop) || hop.GetReason() == hopv1.Reason_REASON_NO_PROGRAM:
		default:
			return "a plain request from the internet stops at " + hop.GetKind() + ": " + strings.TrimSuffix(hop.GetDetail(), ".")
		}
	}
	return ""
}

// leavesProject reports whether a path stops only because it leads to a name or a public address that Postern does not simulate.
func leavesProject(p *adminv1.ConnectionPath, stop *adminv1.Hop) bool {
	if stop.GetKind() == hopkind.Name {
		mayExistOutside := []hopv1.Reason{
			hopv1.Reason_REASON_NAME_NOT_SERVED, hopv1.Reason_REASON_NO_ADDRESS, hopv1.Reason_REASON_LOOKUP_FAILS,
		}
		return slices.Contains(mayExistOutside, stop.GetReason())
	}
	address, err := netip.ParseAddr(p.GetAddress())
	return stop.GetKind() == reach.KindRoute && err == nil && !address.IsPrivate() && !address.IsLoopback()
}

// schemeOfBalancer returns "" if no load balancer has the host name.
func (c *check) schemeOfBalancer(host string) string {
	for r := range c.View.All(statev1.Type_TYPE_LOAD_BALANCER) {
		if b := r.GetLoadBalancer().GetBalancer(); strings.EqualFold(b.GetDnsName(), host) {
			return b.GetScheme()
		}
	}
	return ""
}

func (c *check) zonesContain(host string) (public, private bool) {
	for r := range c.View.All(statev1.Type_TYPE_HOSTED_ZONE) {
		if zone := r.GetHostedZone(); strings.HasSuffix("."+host+".", "."+zone.GetName()) {
			public = public || !zone.GetPrivate()
			private = private || zone.GetPrivate()
		}
	}
	return public, private
}
