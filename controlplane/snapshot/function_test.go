package snapshot

import (
	"cmp"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/permission"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A deployed stage follows the permissions of another account's function, and the policies of its own role.
func TestPermissionsOfFunctions(t *testing.T) {
	const (
		owner    = "444455556666"
		function = "arn:aws:lambda:" + region + ":" + owner + ":function:f"
		local    = "arn:aws:lambda:" + region + ":" + account + ":function:f"
		role     = "arn:aws:iam::" + account + ":role/caller"
		source   = "arn:aws:execute-api:" + region + ":" + account + ":a1/prod/GET/"
		service  = `{"Service":"apigateway.amazonaws.com"}`
		invoke   = `{"Statement":{"Effect":"Allow","Action":"lambda:InvokeFunction","Resource":"*"}}`
	)
	store := state.New()
	builder := NewBuilder(Config{})
	put := func(k state.Key, value proto.Message) {
		store.Apply(store.View().Index()+1, []*statev1.Txn{{Puts: []*statev1.Record{state.NewRecord(k, value)}}})
		builder.Update(store.View())
	}
	own := func(kind statev1.Type, id string) state.Key {
		return state.Key{Type: kind, Account: account, Region: region, ID: id}
	}
	put(own(statev1.Type_TYPE_REST_API, "a1"), &apigatewayv1.RestApi{})
	for _, c := range []struct {
		name   string
		called string // defaults to function
		// principal and condition belong to the function's permission.
		principal, condition    string
		credentials, rolePolicy string
		// strict puts the function into the API's own account, and turns on strict mode.
		strict  bool
		allowed bool
	}{
		{name: "no permission"},
		{name: "API Gateway", principal: service, allowed: true},
		{name: "everyone", principal: `"*"`, allowed: true},
		{name: "another service", principal: `{"Service":"sns.amazonaws.com"}`},
		{name: "this API", principal: service, condition: `{"ArnLike":{"AWS:SourceArn":"arn:aws:execute-api:*:*:a1/*"}}`, allowed: true},
		{name: "another API", principal: service, condition: `{"ArnLike":{"AWS:SourceArn":"arn:aws:execute-api:*:*:b1/*"}}`},
		{name: "this account", principal: service, condition: `{"StringEquals":{"AWS:SourceAccount":"` + account + `"}}`, allowed: true},
		{name: "another account", principal: service, condition: `{"StringEquals":{"AWS:SourceAccount":"` + owner + `"}}`},
		{name: "an alias without a permission of its own", called: function + ":live", principal: service},
		{name: "a short name", called: "f"},
		{name: "a partial ARN", called: owner + ":function:f"},
		{name: "a function of the API's account", called: "arn:aws:lambda:" + region + ":" + account + ":function:f", allowed: true},
		{name: "a placeholder account", called: "arn:aws:lambda:" + region + ":000000000000:function:f", allowed: true},
		{name: "the account, but no role", principal: `{"AWS":"arn:aws:iam::` + account + `:root"}`},
		{name: "a role that only its own policy allows", credentials: role, rolePolicy: invoke, principal: service},
		{name: "a role that only the function allows", credentials: role, principal: `{"AWS":"` + role + `"}`},
		{name: "a role that both allow", credentials: role, rolePolicy: invoke, principal: `{"AWS":"` + role + `"}`, allowed: true},
		{name: "strict, no permission", strict: true},
		{name: "strict, API Gateway", strict: true, principal: service, allowed: true},
		{name: "strict, another API", strict: true, principal: service, condition: `{"ArnLike":{"AWS:SourceArn":"arn:aws:execute-api:*:*:b1/*"}}`},
		{name: "strict, a function that is not deployed", strict: true, called: local + "-served", allowed: true},
		{name: "strict, a role without permission", strict: true, credentials: role, principal: service},
		{name: "strict, a role that its own policy allows", strict: true, credentials: role, rolePolicy: invoke, allowed: true},
		{name: "strict, a role that the function allows", strict: true, credentials: role, principal: `{"AWS":"` + role + `"}`, allowed: true},
		{name: "strict, the credentials of an anonymous caller", strict: true, credentials: "arn:aws:iam::*:user/*", principal: service},
		{name: "no longer strict", called: local, allowed: true},
	} {
		home := owner
		if c.strict {
			home = account
			c.called = cmp.Or(c.called, local)
		}
		c.called = cmp.Or(c.called, function)
		put(state.SettingsKey(), &statev1.Settings{Strict: c.strict})
		uri := new("arn:aws:apigateway:" + region + ":lambda:path/2015-03-31/functions/${stageVariables.f}/invocations")
		put(own(statev1.Type_TYPE_DEPLOYMENT, "a1/d1"), &statev1.Deployment{
			Authorizers: []*apigatewayv1.Authorizer{{Id: new("who"), AuthorizerUri: uri, AuthorizerCredentials: &c.credentials}},
			Resources: []*apigatewayv1.Resource{{Path: new("/"), ResourceMethods: map[string]*apigatewayv1.Method{"GET": {
				AuthorizerId:      new("who"),
				MethodIntegration: &apigatewayv1.Integration{Type: new("AWS_PROXY"), Uri: uri, Credentials: &c.credentials},
			}}}},
		})
		put(own(statev1.Type_TYPE_STAGE, "a1/prod"), &apigatewayv1.Stage{
			StageName: new("prod"), DeploymentId: new("d1"), Variables: &awsv1.StringMap{Entries: map[string]string{"f": c.called}},
		})

		// The function and the role change after the deployment.
		f := &statev1.Function{}
		if c.principal != "" {
			statement := `{"Effect":"Allow","Action":"lambda:InvokeFunction","Resource":"` + function + `","Principal":` + c.principal
			if c.condition != "" {
				statement += `,"Condition":` + c.condition
			}
			f.Permissions = []*statev1.Permission{{Statement: statement + "}"}}
		}
		put(state.Key{Type: statev1.Type_TYPE_FUNCTION, Account: home, Region: region, ID: "f"}, f)
		r := &statev1.Role{Name: "caller", Path: "/", TrustPolicy: `{"Statement":{"Principal":` + service + `}}`}
		if c.rolePolicy != "" {
			r.Permissions = &statev1.Permissions{Inline: []*statev1.InlinePolicy{{Name: "p", Document: c.rolePolicy}}}
		}
		put(identity.NamedKey(statev1.Type_TYPE_ROLE, account, "caller"), r)

		var stage edgev1.Stage
		if err := proto.Unmarshal(builder.Resource("api/a1/stage/prod").Body, &stage); err != nil {
			t.Fatal(err)
		}
		route := stage.GetRoutes()[0]
		for _, document := range []string{route.GetIntegrationPermission(), route.GetAuthorizerPermission()} {
			if err := permission.Compile(document, c.credentials).Check(c.called, source, nil); (err == nil) != c.allowed {
				t.Errorf("%s: error %v, want allowed = %t", c.name, err, c.allowed)
			}
		}
	}
}
