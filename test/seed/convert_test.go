package seed_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
)

// This file tests the seed page's considerations: the types of APIs, and the requirements of a private API.

const noPolicy = "Private REST API doesn't have a resource policy attached to it"

func (w *world) isOfType(a restAPI, want types.EndpointType) {
	w.Helper()
	got := w.getAPI(a).EndpointConfiguration.Types
	if len(got) != 1 || got[0] != want {
		w.Errorf("types of the API: %v, want [%s]", got, want)
	}
}

func TestS20_RegionalToPrivate(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	v := w.vpc("a")
	e := w.endpointIn(v)
	a := w.publicAPI(types.EndpointTypeRegional)
	w.settle()
	w.served("as a regional API, from the internet", w.call(internet, a.url()), a)
	w.mustPatch(a, become("REGIONAL", "PRIVATE"), op(types.OpReplace, "/policy", onlyEndpoints(e.id)))
	w.isOfType(a, types.EndpointTypePrivate)
	w.deploy(a)
	w.settle()
	w.served("as a private one, from the VPC", w.call(v.id, a.url()), a)
	w.unresolved("as a private one, from the internet", w.call(internet, a.url()))
}

func TestS21_EdgeToPrivate(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	v := w.vpc("a")
	e := w.endpointIn(v)
	a := w.publicAPI(types.EndpointTypeEdge)
	w.mustPatch(a, become("EDGE", "PRIVATE"), op(types.OpReplace, "/policy", onlyEndpoints(e.id)))
	w.isOfType(a, types.EndpointTypePrivate)
	w.deploy(a)
	w.settle()
	w.served("from the VPC", w.call(v.id, a.url()), a)
}

func TestS22_PrivateToRegional(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	e := w.endpointIn(w.vpc("a"))
	a := w.privateAPI(onlyEndpoints(e.id), e.id)
	_, err := w.patch(a, become("PRIVATE", "REGIONAL"))
	w.refused("while an endpoint is associated", err, "BadRequestException", "VPCEndpoints can only be specified with PRIVATE apis.")
	w.isOfType(a, types.EndpointTypePrivate)
	w.mustPatch(a, disassociate(e), op(types.OpReplace, "/policy", ""), become("PRIVATE", "REGIONAL"))
	w.isOfType(a, types.EndpointTypeRegional)
	w.deploy(a)
	w.settle()
	w.served("from the internet", w.call(internet, a.url()), a)
}

func TestS23_PrivateNeverToEdge(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a := w.createAPI(types.EndpointTypePrivate, "")
	for _, from := range []string{"PRIVATE", "0"} {
		_, err := w.patch(a, become(from, "EDGE"))
		w.refused("types/"+from+" becomes EDGE", err, "BadRequestException", "Cannot update endpoint from PRIVATE to EDGE")
	}
	w.isOfType(a, types.EndpointTypePrivate)
}

// S24 and S25 use APIs without a policy: one converted, one new.
func TestS24_APolicyIsNeeded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	v := w.vpc("a")
	e := w.endpointIn(v)

	everyForm := func(w *world, a restAPI, check func(string, answer)) {
		byHost, byID := []string{"Host", a.host()}, []string{"x-apigw-api-id", a.id}
		check("private name", w.call(v.id, a.url()))
		check("alias name", w.call(v.id, a.aliasURL(e)))
		for _, name := range e.names {
			check(name+", Host", w.call(v.id, endpointURL(name), byHost...))
			check(name+", x-apigw-api-id", w.call(v.id, endpointURL(name), byID...))
		}
	}
	t.Run("S24", func(t *testing.T) {
		w := w.lab.world(t, ownAccount, region)
		a := w.publicAPI(types.EndpointTypeRegional)
		w.mustPatch(a, become("REGIONAL", "PRIVATE"), associate(e))
		w.refused("redeploying", w.tryDeploy(a, "test"), "BadRequestException", noPolicy)
		w.settle()
		everyForm(w, a, func(what string, got answer) { w.want(what, got, 403, "") })

		w.mustPatch(a, op(types.OpReplace, "/policy", onlyEndpoints(e.id)))
		w.settle()
		everyForm(w, a, func(what string, got answer) { w.want("policy saved, not deployed: "+what, got, 403, "") })
		w.deploy(a)
		w.settle()
		everyForm(w, a, func(what string, got answer) { w.served(what, got, a) })
	})
	t.Run("S25", func(t *testing.T) {
		w := w.lab.world(t, ownAccount, region)
		a := w.createAPI(types.EndpointTypePrivate, "", e.id)
		w.echo(a)
		w.refused("deploying", w.tryDeploy(a, "test"), "BadRequestException", noPolicy)
		w.settle()
		everyForm(w, a, w.forbidden)
	})
}

// TestS26_NoCustomDomains checks that private APIs have no custom domain names with
// --private-domain-names=off.
func TestS26_NoCustomDomains(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const code, text = "BadRequestException", "Private APIs cannot be associated with custom domain names"
	a := w.createAPI(types.EndpointTypePrivate, "")
	name := w.domainName("s26.example.com", types.EndpointTypeRegional)
	_, err := w.api.CreateBasePathMapping(w.ctx, &apigateway.CreateBasePathMappingInput{DomainName: name.DomainName, RestApiId: &a.id})
	w.refused("a base path mapping to a private API", err, code, text)
	_, err = w.api.CreateDomainName(w.ctx, &apigateway.CreateDomainNameInput{
		DomainName:            aws.String("api.example.com"),
		EndpointConfiguration: &types.EndpointConfiguration{Types: []types.EndpointType{types.EndpointTypePrivate}},
	})
	w.refused("a domain name of type PRIVATE", err, code, text)
}
