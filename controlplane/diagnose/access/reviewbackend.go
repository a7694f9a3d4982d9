package access

import (
	"maps"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/mark"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// urlsWithoutLink returns the URLs that the attempt's integration calls over the internet, for the stage and for its canary.
func (a *attempt) urlsWithoutLink() (urls []*url.URL) {
	stage := a.stage.record.GetStage()
	ofCanary := map[string]string{}
	maps.Copy(ofCanary, stage.GetVariables().GetEntries())
	maps.Copy(ofCanary, stage.GetCanarySettings().GetStageVariableOverrides().GetEntries())
	add := func(d *deployment, variables map[string]string) {
		m, _ := d.methodOf(a.request)
		uri := m.GetMethodIntegration().GetUri()
		for name, value := range variables {
			uri = strings.ReplaceAll(uri, "${stageVariables."+name+"}", value)
		}
		if u, err := url.Parse(uri); err == nil && u.Host != "" && !m.usesLink() {
			// A load balancer has the same addresses under both names.
			u.Host = strings.TrimPrefix(strings.ToLower(u.Host), "dualstack.")
			urls = append(urls, u)
		}
	}
	add(a.stage.deployments[0], stage.GetVariables().GetEntries())
	if stage.GetCanarySettings().GetPercentTraffic() > 0 {
		add(a.stage.deployments[len(a.stage.deployments)-1], ofCanary)
	}
	return urls
}

// callsPrivateAddress reports whether an integration without a VPC link has an address that AWS cannot reach, and that is
// not the user's own machine either.
func (a *attempt) callsPrivateAddress() bool {
	return slices.ContainsFunc(a.urlsWithoutLink(), hasPrivateAddress)
}

func hasPrivateAddress(u *url.URL) bool {
	host := u.Hostname()
	if address, err := netip.ParseAddr(host); err == nil {
		return address.IsPrivate()
	}
	return host != "host.docker.internal" && slices.Contains([]string{".internal", ".local"}, path.Ext(host))
}

// addPrivateBackend reports an integration without a VPC link whose host belongs to the project, but is not on the internet.
func (r *review) addPrivateBackend(a *attempt) {
	for _, u := range a.urlsWithoutLink() {
		request := a.backendRequest(u)
		key := request.GetMethod() + " " + u.String()
		if hasPrivateAddress(u) || r.examinedBackends[key] {
			continue
		}
		r.examinedBackends[key] = true
		k := unreachableBackend
		fix := "Correct the URI, or call the backend through a VPC link."
		problem := r.describePrivateHost(u.Hostname())
		if problem == "" {
			// Real requests have other parameters and headers, and DNS records outside the project could lead there.
			k = kind{string(mark.BackendAddress), doubt}
			fix += " Accept this doubt if the integration's parameters or headers let real requests pass."
			problem = r.describeStopFromInternet(u, request)
		}
		if problem == "" {
			continue
		}
		cause := a.request.method.String() + " calls " + u.Hostname() + " without a VPC link, but " + problem + "."
		f := k.about(r.result.String(), cause, fix)
		f.Command = Command(request)
		r.add(f)
	}
}

// backendRequest returns the request that the attempt's integration sends from the internet to a URL.
func (a *attempt) backendRequest(u *url.URL) *adminv1.ExplainConnectionRequest {
	m, _ := a.stage.deployments[0].methodOf(a.request)
	request := Client{Name: Internet}.request(u.Scheme + "://" + u.Host + pathParameter().ReplaceAllString(u.Path, "1"))
	request.Method = m.GetMethodIntegration().GetHttpMethod()
	if request.GetMethod() == "" || request.GetMethod() == "ANY" {
		request.Method = a.request.verb
	}
	return request
}

// describePrivateHost says which private resource has a host name. It returns "" if there is none.
func (s *survey) describePrivateHost(host string) string {
	switch {
	case strings.HasSuffix(host, ".vpce.amazonaws.com"):
		return "that is a VPC endpoint"
	case s.schemeOfBalancer(host) == balancing.Internal:
		return "that is an internal load balancer"
	case slices.Contains(s.apiNamed(host).GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE"):
		return "that is a private API"
	}
	return ""
}

// describeStopFromInternet says where a request from the internet to one of the project's hosts stops. It returns "" if the
// request arrives, or if the host lies outside the project.
func (s *survey) describeStopFromInternet(u *url.URL, request *adminv1.ExplainConnectionRequest) string {
	host := u.Hostname()
	inPublicZone, inPrivateZone := s.zonesContain(host)
	if !inPublicZone && !inPrivateZone && s.schemeOfBalancer(host) == "" && s.apiNamed(host) == nil {
		return ""
	}
	response, err := s.Explain(request)
	if err != nil {
		return "a request from the internet could not be followed"
	}
	for _, p := range response.GetPaths() {
		i := slices.IndexFunc(p.GetHops(), blocks)
		if i < 0 {
			continue
		}
		hop := p.GetHops()[i]
		// The empty cases are stops that say nothing about real requests.
		switch {
		case hop.GetKind() == hopkind.Name && !inPublicZone && inPrivateZone:
			return "that name is only in a private hosted zone"
		case leavesProject(p, hop) && s.apiNamed(host) == nil:
		case hop.GetKind() == hopkind.Validator || concernsBackend(hop) || strings.Contains(hop.GetDetail(), reach.NoProgram):
		default:
			return "a plain request from the internet stops at " + hop.GetKind() + ": " + strings.TrimSuffix(hop.GetDetail(), ".")
		}
	}
	return ""
}

// leavesProject reports whether a path stops only because it leads to a name or a public address that Postern does not simulate.
func leavesProject(p *adminv1.ConnectionPath, stop *adminv1.Hop) bool {
	if stop.GetKind() == hopkind.Name {
		return !strings.Contains(stop.GetDetail(), "NXDOMAIN")
	}
	address, err := netip.ParseAddr(p.GetAddress())
	return stop.GetKind() == reach.KindRoute && err == nil && !address.IsPrivate() && !address.IsLoopback()
}

// schemeOfBalancer returns "" if no load balancer has the host name.
func (s *survey) schemeOfBalancer(host string) string {
	for r := range s.View.All(statev1.Type_TYPE_LOAD_BALANCER) {
		if b := r.GetLoadBalancer().GetBalancer(); strings.EqualFold(b.GetDnsName(), host) {
			return b.GetScheme()
		}
	}
	return ""
}

// apiNamed returns the API that has a host as its default name or as an alias name, or nil.
func (s *survey) apiNamed(host string) *apigatewayv1.RestApi {
	label, _, isAPI := strings.Cut(host, ".execute-api.")
	if !isAPI {
		return nil
	}
	id, _, _ := strings.Cut(label, "-")
	return s.View.Find(statev1.Type_TYPE_REST_API, "", id).GetRestApi()
}

func (s *survey) zonesContain(host string) (public, private bool) {
	for r := range s.View.All(statev1.Type_TYPE_HOSTED_ZONE) {
		if zone := r.GetHostedZone(); strings.HasSuffix("."+host+".", "."+zone.GetName()) {
			public = public || !zone.GetPrivate()
			private = private || zone.GetPrivate()
		}
	}
	return public, private
}
