package admin

import (
	"cmp"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/dataplane/route"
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
