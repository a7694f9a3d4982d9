package trace

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/dataplane/route/destination"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	httpPort  = 80
	httpsPort = 443
)

// target is the name or URL that a trace follows.
type target struct {
	// host is a name in lower case, or an IP address.
	host string
	port int32
	// url is nil if the user gave only a name or an API. The trace then ends where the network ends.
	url *url.URL
	// api is the API that the host name identifies, if the caller may see it.
	api *statev1.Record
	// isStage is true if the user gave a stage, from which the URL was derived.
	isStage bool
}

// parseTarget reads the target of a request to explain. It returns false if the target is not a URL, a host name or an
// API, but should be an endpoint, a network interface or an address.
func (t *trace) parseTarget() (target, bool, error) {
	given, err := t.expandTarget()
	if err != nil {
		return target{}, false, err
	}
	to := target{host: route.Name(given), port: int32(cmp.Or(t.req.GetPort(), httpsPort))}
	host, port, hasPort := cutPort(given)
	switch {
	case strings.Contains(given, "://"):
		u, err := url.Parse(given)
		if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
			return to, false, apierr.BadRequest("Invalid URL %q: it must begin with https:// or http://, followed by a host name", given)
		}
		port, err := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16)
		if err != nil {
			return to, false, apierr.BadRequest("Invalid port in the URL %q", given)
		}
		usual := uint32(httpsPort)
		if u.Scheme == "http" {
			usual = httpPort
		}
		to = target{host: route.Name(u.Hostname()), port: int32(cmp.Or(t.req.GetPort(), uint32(port), usual)), url: u}
	case t.req.GetSurvey() && net.ParseIP(given) != nil:
		// A survey follows the addresses that programs have used, and not every one belongs to an interface.
	case t.isInterface(given):
		return to, false, nil
	case hasPort:
		to = target{host: route.Name(host), port: int32(cmp.Or(t.req.GetPort(), uint32(port)))}
	default:
		api, err := t.scope.API(given)
		switch {
		case api != nil:
			to.host = lookup.DefaultHost(api)
		case !lookup.IsNotFound(err):
			return to, false, err
		case !strings.Contains(given, "."):
			return to, false, nil
		}
	}
	to.isStage = to.url != nil && !strings.HasSuffix(given, t.req.GetTarget())
	named := route.ParseHost(to.host)
	if api := t.view.Find(statev1.Type_TYPE_REST_API, named.Region, named.API); api != nil && t.scope.MayUse(api) {
		to.api = api
	}
	return to, true, nil
}

// cutPort splits a target of the form HOST:PORT.
func cutPort(target string) (host string, port uint16, found bool) {
	host, digits, _ := strings.Cut(target, ":")
	number, err := strconv.ParseUint(digits, 10, 16)
	return host, uint16(number), err == nil && number > 0 && strings.Contains(host, ".")
}

// isInterface reports whether a target is an IP address, or the ID of an endpoint or a network interface.
func (t *trace) isInterface(name string) bool {
	if _, ok := parseAddress(name); ok {
		return true
	}
	return !strings.Contains(name, ".") && (strings.HasPrefix(name, "vpce-") || strings.HasPrefix(name, "eni-"))
}

// expandTarget returns the URL of a target that is a stage, or a URL without a scheme. It returns other targets unchanged.
func (t *trace) expandTarget() (string, error) {
	given := t.req.GetTarget()
	if strings.Contains(given, "/") && !strings.Contains(given, "://") {
		// The label of an endpoint can contain slashes.
		if endpoint, err := t.targetEndpoint(); endpoint != nil || err != nil {
			return given, err
		}
	}
	to := t.scope.Destination(given)
	if to.URL != "" || to.API == "" {
		return cmp.Or(to.URL, given), nil
	}
	api, err := t.scope.API(to.API)
	if err != nil {
		return "", err
	}
	if to.Path == "" {
		if to.Path, err = t.defaultPath(api, to.Stage); err != nil {
			return "", err
		}
	}
	return "https://" + lookup.DefaultHost(api) + "/" + to.Stage + to.Path, nil
}

// defaultPath chooses a path that has the request's method in the deployment of a stage.
func (t *trace) defaultPath(api *statev1.Record, name string) (string, error) {
	key := state.KeyOf(api.GetKey())
	key.Type = statev1.Type_TYPE_STAGE
	key.ID = api.GetKey().GetId() + "/" + name
	stage := t.view.Get(key)
	if stage == nil {
		return "", apierr.NotFound("the API %s has no stage %q; `postern api list` lists the stages", api.GetRestApi().GetName(), name)
	}
	key.Type = statev1.Type_TYPE_DEPLOYMENT
	key.ID = api.GetKey().GetId() + "/" + stage.GetStage().GetDeploymentId()
	method := cmp.Or(strings.ToUpper(t.req.GetMethod()), "GET")
	var paths []string
	for _, resource := range t.view.Get(key).GetDeployment().GetResources() {
		if methods := resource.GetResourceMethods(); methods[method] != nil || methods["ANY"] != nil {
			paths = append(paths, resource.GetPath())
		}
	}
	isSelected := func(path string) bool {
		_, isSelected := reach.ExamplePath(t.view, api.GetKey().GetId(), name, method, path)
		return isSelected
	}
	if spared := slices.DeleteFunc(slices.Clone(paths), isSelected); len(spared) > 0 {
		paths = spared
	}
	path := destination.DefaultPath(slices.Values(paths))
	switch {
	case path != "":
		return path, nil
	case len(paths) > 0:
		path, _ = reach.ExamplePath(t.view, api.GetKey().GetId(), name, method, slices.Min(paths))
		return path, nil
	}
	return "", apierr.BadRequest("the stage has no %s method: choose another method with -X", method)
}

func noInterface(name string) error {
	return apierr.New(apierr.KindNotFound, "InvalidNetworkInterfaceID.NotFound",
		"'%s' is not an API, a VPC endpoint or a network interface: give a URL, the ID or name of an API, "+
			"the ID of a VPC endpoint or of a network interface, or a private IP address", name)
}

// interfaceEnd looks up one of the caller's interfaces by its ID.
func (t *trace) interfaceEnd(id string) (reach.Interface, error) {
	for r := range t.view.FindPrefix(statev1.Type_TYPE_NETWORK_INTERFACE, "", "vpc-") {
		if r.GetNetworkInterface().GetNetworkInterfaceId() != id || !t.scope.MayUse(r) {
			continue
		}
		if at, ok := reach.At(t.view, r.GetKey(), r.GetNetworkInterface()); ok {
			return at, nil
		}
	}
	return reach.Interface{}, noInterface(id)
}

// targetEndpoint returns the endpoint whose ID or label is the target, or nil.
func (t *trace) targetEndpoint() (*statev1.Record, error) {
	id, err := t.scope.Labels(label.Endpoint).ID(t.req.GetTarget())
	if r := t.view.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", id); r != nil && t.scope.MayUse(r) {
		return r, nil
	}
	return nil, err
}

// targetEnds returns the interfaces of a target that is an endpoint, a network interface or a private address.
func (t *trace) targetEnds() ([]reach.Interface, error) {
	target := t.req.GetTarget()
	if address, ok := parseAddress(target); ok {
		at, found := t.interfaceAt(address)
		if !found || !t.client.hasRoute(t.view, at) && t.scope.Config.Guarded && at.VPC().GetAccount() != t.scope.Caller.Account {
			return nil, noInterface(target)
		}
		return []reach.Interface{at}, nil
	}
	names := []string{target}
	r, err := t.targetEndpoint()
	if err != nil {
		return nil, err
	}
	if r != nil {
		names = r.GetVpcEndpoint().GetEndpoint().GetNetworkInterfaceIds()
	}
	var ends []reach.Interface
	for _, name := range names {
		at, err := t.interfaceEnd(name)
		if err != nil {
			return nil, err
		}
		ends = append(ends, at)
	}
	if len(ends) == 0 {
		return nil, noInterface(target)
	}
	return ends, nil
}
