package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// mapRecords lists the record types whose changes can alter the map or a path on it.
const mapRecords = "vpc subnet vpc-endpoint security-group route-table network-acl vpc-peering-connection transit-gateway " +
	"transit-gateway-attachment transit-gateway-peering transit-gateway-route-table rrset base-path-mapping vpc-link-v2 " +
	"instance function load-balancer target-group vpc-link rest-api resource stage domain-name outage"

// mapPage is the data of the network map.
type mapPage struct {
	Callers                      []callerGroup
	APIs, Stages, Methods, Names []option
	// Signer is the role or user that signs the request, as the user typed it.
	Signer string
	// Subnet, Groups and HasNewGroup place the client within a VPC. Links from the access table set them.
	Subnet      string
	Groups      []string
	HasNewGroup bool
	// Unknown explains the query parameters that name no object.
	Unknown []string
	// MissingAPI is set if the query names an API that is not on the map.
	MissingAPI bool

	Focus, Caller, API *mapObject
	Trace              *mapTrace
	Drawing            mapDrawing
	// Omitted counts the objects that are not drawn.
	Omitted int
	// Outages is nil if the user may not list faults.
	Outages *outagePanel
}

// callerGroup lists the callers of one kind.
type callerGroup struct {
	Label   string
	Options []option
}

// networkMap draws the network. The query parameters from and api choose a request to trace, which stage, method,
// name, as, subnet, group and new-group can refine. The parameter focus restricts the map to an object's
// neighborhood.
func (v *visit) networkMap() error {
	in, err := v.readInventory()
	if err != nil {
		return err
	}
	if len(in.apis) == 0 {
		v.lookForAPIsElsewhere()
	}
	g := in.graph()
	remote, unread := v.remoteVPCs()
	g.addRemoteVPCs(remote, v.r.FormValue("from"), v.r.FormValue("focus"))
	page := &mapPage{
		Signer:      strings.TrimSpace(v.r.FormValue("as")),
		Subnet:      v.r.FormValue("subnet"),
		Groups:      v.r.URL.Query()["group"],
		HasNewGroup: v.r.FormValue("new-group") != "",
	}
	if unread > 0 {
		page.Unknown = append(page.Unknown, fmt.Sprintf("The list of callers omits the VPCs of %d more accounts or regions.", unread))
	}
	if page.Outages, err = v.markOutages(g); err != nil {
		return err
	}
	var seeds []string
	choose := func(parameter, what string, kinds ...mapKind) *mapObject {
		name := v.r.FormValue(parameter)
		o := g.find(name, kinds...)
		if o != nil {
			seeds = append(seeds, o.ID)
		} else if name != "" {
			page.Unknown = append(page.Unknown, fmt.Sprintf("This account and region have no %s %.80q that you can see.", what, name))
		}
		return o
	}
	page.Focus = choose("focus", "object")
	page.Caller = choose("from", "caller", mapInternet, mapVPC, mapInstance, mapFunction)
	page.API = choose("api", "API", mapAPI)
	page.MissingAPI = page.API == nil && v.r.FormValue("api") != ""
	page.listChoices(g)
	page.listRemoteCallers(remote)

	if page.API != nil {
		i := slices.IndexFunc(in.apis, func(api *apigatewayv1.RestApi) bool { return api.GetId() == page.API.ID })
		if err := v.without(v.traceOnMap(page, in.apis[i], in.endpoints)); err != nil {
			return err
		}
	}
	if err := v.addBackends(g, in, g.neighborhood(seeds, true)); err != nil {
		return err
	}
	var stops []string
	if page.Trace != nil {
		stops = page.Trace.Path.locate(g, page.Caller)
		for _, path := range page.Trace.OtherPaths() {
			path.locate(g, page.Caller)
		}
	}
	// Unrelated objects are drawn if nothing is chosen, or if the whole network is small.
	fill := len(seeds) == 0 || page.Focus == nil && len(g.objects) <= maxMapObjects
	shown := g.neighborhood(slices.Concat(stops, seeds), fill)
	page.Omitted = len(g.objects) - len(shown)
	if page.Outages != nil {
		page.Outages.offer(v.User.Region, in, g, shown)
	}
	page.Drawing = g.draw(shown, stops, page.states(seeds, stops))
	return v.show("map", frame{
		Title:   "Network map",
		Actions: []ref{{Label: "Access table", URL: Prefix + "map/access"}},
		Live:    mapRecords,
		Data:    page,
	})
}

// listChoices fills the form's lists of callers and APIs.
func (p *mapPage) listChoices(g *mapGraph) {
	byKind := map[mapKind][]option{}
	for _, o := range g.objects {
		if o.isCaller() || o.Kind == mapAPI {
			byKind[o.Kind] = append(byKind[o.Kind], option{Value: o.ID, Label: o.optionLabel(), Chosen: o == p.Caller || o == p.API})
		}
	}
	p.APIs = byKind[mapAPI]
	for _, kind := range []mapKind{mapVPC, mapInstance, mapFunction, mapInternet} {
		if len(byKind[kind]) > 0 {
			p.Callers = append(p.Callers, callerGroup{mapKindNames[kind], byKind[kind]})
		}
	}
}

// traceOnMap adds the API's stages, methods and names to the form, and traces the request if a caller is chosen.
func (v *visit) traceOnMap(p *mapPage, api *apigatewayv1.RestApi, endpoints []*ec2v1.VpcEndpoint) error {
	routes, err := v.domainRoutes()
	if err != nil {
		return err
	}
	chosen := v.r.URL.Query()
	if listedFor := chosen.Get("listed-for"); listedFor != "" && listedFor != api.GetId() {
		// The user has chosen another API, and the form still contains the previous API's stage, method and name.
		chosen = nil
	}
	r, err := v.chooseRequest(api, chosen.Get("stage"), chosen.Get("method"), routes)
	if err != nil {
		return err
	}
	if asked := chosen.Get("stage"); asked != "" && r.stage != "" && asked != r.stage {
		p.Unknown = append(p.Unknown, fmt.Sprintf("The API has no stage %.80q. The map shows the stage %s instead.", asked, r.stage))
	}
	if asked := chosen.Get("method"); asked != "" && r.method != "" && asked != r.method {
		p.Unknown = append(p.Unknown, fmt.Sprintf("The method %.80q is not deployed. The map shows %s instead.", asked, r.method))
	}
	choices := func(values []string, chosen string) (list []option) {
		for _, value := range values {
			list = append(list, option{Value: value, Label: value, Chosen: value == chosen})
		}
		return list
	}
	for _, e := range endpoints {
		if host := endpointHost(e); host != "" && r.stage != "" && isPrivate(api) && !isGone(e.GetState()) {
			r.endpointNames = append(r.endpointNames, access.EndpointName(host, api.GetId(), r.stage))
		}
	}
	var hosts []string
	for _, name := range slices.Concat(r.names, r.endpointNames) {
		hosts = appendDistinct(hosts, name.Host)
	}
	if asked := chosen.Get("name"); asked != "" && r.stage != "" && !slices.Contains(hosts, asked) {
		p.Unknown = append(p.Unknown, fmt.Sprintf("The map cannot call the stage by the name %.120q, and chooses another name.", asked))
	}
	p.Stages = choices(r.stages, r.stage)
	p.Methods = choices(r.methods, r.method)
	p.Names = choices(slices.Compact(hosts), chosen.Get("name"))
	if p.Caller == nil {
		return nil
	}
	client := access.Sender{Name: p.Caller.ID, Subnet: p.Subnet, Groups: p.Groups, HasNewGroup: p.HasNewGroup, Signer: p.Signer}
	trace, err := v.traceRequest(r, client, chosen.Get("name"))
	if err == nil {
		p.Trace = newMapTrace(trace)
	}
	return err
}

// endpointHost returns the endpoint's own regional name, or "".
func endpointHost(e *ec2v1.VpcEndpoint) string {
	for _, entry := range e.GetDnsEntrys() {
		if strings.HasPrefix(entry.GetDnsName(), e.GetVpcEndpointId()) {
			return entry.GetDnsName()
		}
	}
	return ""
}

// states returns the State of each highlighted box. An object gets the worst result among its hops.
func (p *mapPage) states(chosen, stops []string) map[string]string {
	states := map[string]string{}
	for _, id := range chosen {
		states[id] = "chosen"
	}
	if p.Trace == nil || len(p.Trace.Path.Hops) == 0 {
		return states
	}
	for _, id := range stops {
		states[id] = "good"
	}
	for _, hop := range p.Trace.Path.Hops {
		// A blocking hop is the last one, so nothing overwrites it.
		if hop.Class() != "good" {
			states[hop.At.ID] = hop.Class()
		}
	}
	return states
}
