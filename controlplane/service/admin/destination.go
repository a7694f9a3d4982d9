package admin

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/route/destination"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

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
	path := destination.DefaultPath(slices.Values(paths))
	switch {
	case path != "":
		return path, nil
	case len(paths) > 0:
		return access.Method{Verb: method, Path: slices.Min(paths)}.ExamplePath(), nil
	}
	return "", apierr.BadRequest("the stage has no %s method: choose another method with -X", method)
}

// stateScope adds to the summary what the trace has examined, unless the user's target already says so.
func (t *trace) stateScope() {
	response := t.response
	switch {
	case t.target.isStage:
		response.Summary += " The request was " + cmp.Or(strings.ToUpper(t.req.GetMethod()), "GET") + " " + t.target.url.RequestURI() + "."
	case t.target.url != nil || response.GetVerdict() == adminv1.Verdict_VERDICT_STOPPED:
	case response.GetVerdict() == adminv1.Verdict_VERDICT_REACHED:
		response.Summary = "Reached. " + networkOnly
	default:
		response.Summary += " " + networkOnly
	}
}

const networkOnly = "Only the network path was examined: to include policies and backends, give a URL or API/STAGE."

// explainDestination is like explainName, but also accepts the targets and the callers of other commands.
func (a *server) explainDestination(ctx context.Context, given *dnsv1.Question) (*adminv1.ExplainNameResponse, error) {
	if given == nil {
		return a.explainName(ctx, given)
	}
	v := a.cfg.Cluster.StaleView()
	caller := service.CallerOf(ctx)
	question := proto.CloneOf(given)
	var err error
	if question.Name, err = a.hostOf(v, caller, given.GetName()); err != nil {
		return nil, err
	}
	answer, refusal := a.explainName(ctx, question)
	if refusal == nil || question.GetPlace() == "" {
		return answer, refusal
	}
	// The DNS servers' own names of places take precedence.
	if question.Place, err = a.placeOf(v, caller, given.GetPlace()); err != nil {
		return nil, err
	}
	if question.GetPlace() == given.GetPlace() {
		return nil, refusal
	}
	return a.explainName(ctx, question)
}

// hostOf returns the host name of a target. It returns a DNS name unchanged.
func (a *server) hostOf(v *state.View, c service.Caller, text string) (string, error) {
	// The name of a reverse zone can contain a slash.
	if strings.HasSuffix(strings.ToLower(strings.TrimSuffix(text, ".")), ".arpa") {
		return text, nil
	}
	to := a.scope(v, c).Destination(text)
	if to.URL != "" {
		u, err := url.Parse(to.URL)
		if err != nil || u.Hostname() == "" {
			return "", apierr.BadRequest("Invalid URL %q", text)
		}
		return u.Hostname(), nil
	}
	if text == "" || to.API == "" && strings.Contains(text, ".") {
		return text, nil
	}
	api, err := a.scope(v, c).API(cmp.Or(to.API, text))
	switch {
	case err == nil:
		return lookup.DefaultHost(api), nil
	case lookup.IsNotFound(err) && (to.API == "" || strings.Contains(to.Stage, ".")):
		return text, nil
	}
	return "", err
}

// placeOf returns the DNS place of a caller, which may be followed by a zone. It returns other names unchanged.
func (a *server) placeOf(v *state.View, c service.Caller, name string) (string, error) {
	if name == lookup.Internet {
		return "public", nil
	}
	for _, end := range []int{len(name), max(0, strings.LastIndex(name, "/"))} {
		vpc, err := a.scope(v, c).VPC(name[:end])
		if err == nil {
			return vpc.GetVpc().GetVpc().GetVpcId() + name[end:], nil
		}
		if !lookup.IsNotFound(err) {
			return "", err
		}
	}
	return name, nil
}
