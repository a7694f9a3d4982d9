package apigateway

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/dataplane/mapping/template"
	"github.com/posternhq/postern/dataplane/schema"
	"github.com/posternhq/postern/internal/aws/lambda"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	noLogs = "nothing is sent to CloudWatch"

	anyTLS = "edges never accept versions before TLS 1.2"

	ownCertificate = "the certificate is not used: edges get a certificate for the domain name from the cluster's CA"
)

// gaps lists the settings that an API can store but edges do not implement. Saving or deploying such a
// setting returns its warning.
var gaps = service.NewGaps(service.GapRows{
	"postern.apigateway.v1.RestApi.endpoint_configuration": service.GapIf(func(a *apigatewayv1.RestApi) bool {
		// Warn only for public APIs. A private API always has the type dualstack, even if its VPC endpoints
		// have only IPv4 addresses.
		return !isPrivate(a) && a.GetEndpointConfiguration().GetIpAddressType() == dualstack
	}, "ipAddressType dualstack: the names of APIs have IPv4 addresses only"),

	"postern.apigateway.v1.RestApi.security_policy": service.GapIf(func(a *apigatewayv1.RestApi) bool {
		return a.GetSecurityPolicy() == tls10
	},
		"securityPolicy: "+anyTLS),

	"postern.apigateway.v1.Model.schema": service.GapFunc(func(m *apigatewayv1.Model) string {
		if unknown := schema.Unknown(m.GetSchema()); len(unknown) > 0 {
			return "schema: draft 4 has no " + strings.Join(unknown, ", ") + ": bodies are not checked for that"
		}
		return ""
	}),

	"postern.apigateway.v1.Integration.type": service.GapFunc(func(in *apigatewayv1.Integration) string {
		if _, function := lambda.ARNOf(in.GetUri()); !function && in.GetType() == integrationAWSProxy {
			return "integration type AWS_PROXY: only Lambda functions can be called: calls get 500"
		}
		return ""
	}),

	"postern.apigateway.v1.Stage.tracing_enabled": service.GapIf((*apigatewayv1.Stage).GetTracingEnabled,
		"tracingEnabled: no traces are sent to X-Ray"),
	"postern.apigateway.v1.MethodSetting.metrics_enabled": service.GapIf((*apigatewayv1.MethodSetting).GetMetricsEnabled,
		"metrics/enabled: "+noLogs+"; edges have metrics of their own"),

	"postern.apigateway.v1.GatewayResponse.response_type": service.GapIf(func(m *apigatewayv1.GatewayResponse) bool {
		return m.GetResponseType() == "REQUEST_TOO_LARGE"
	},
		"REQUEST_TOO_LARGE: API Gateway ignores this customization and sends its own response, and so do edges"),
	"postern.apigateway.v1.GatewayResponse.response_templates": service.GapIf(func(m *apigatewayv1.GatewayResponse) bool {
		return usesLanguage(m.GetResponseTemplates().GetEntries())
	},
		"responseTemplates: gateway response templates only replace $context.NAME, $stageVariables.NAME and $method.request.PLACE.NAME; directives, $input and $util stay as text"),

	"postern.apigateway.v1.DomainName.certificate_arn":          service.GapAlways("certificateArn: " + ownCertificate),
	"postern.apigateway.v1.DomainName.regional_certificate_arn": service.GapAlways("regionalCertificateArn: " + ownCertificate),
	"postern.apigateway.v1.DomainName.security_policy": service.GapIf(func(d *apigatewayv1.DomainName) bool {
		return d.GetSecurityPolicy() == tls10
	},
		"securityPolicy: "+anyTLS),

	"postern.apigateway.v1.Account.cloudwatch_role_arn": service.GapAlways(
		"cloudwatchRoleArn: " + noLogs + "; postern logs shows the logs of stages",
	),
})

// doubts finds probable errors in mapping templates, such as calls to functions that do not exist. Its
// warnings are returned when a template is saved or imported, but not on deployment, because parsing all of
// an API's templates again would take too long.
var doubts = service.NewGaps(service.GapRows{
	"postern.apigateway.v1.Integration.request_templates": service.GapFunc(func(in *apigatewayv1.Integration) string {
		return doubtful("requestTemplates", in.GetRequestTemplates().GetEntries())
	}),
	"postern.apigateway.v1.IntegrationResponse.response_templates": service.GapFunc(func(r *apigatewayv1.IntegrationResponse) string {
		return doubtful("responseTemplates", r.GetResponseTemplates().GetEntries())
	}),
})

// doubtful describes the first probable error in the mapping templates, such as a call to $util.toJson. AWS
// does not report such errors and renders an empty string.
func doubtful(field string, templates map[string]*awsv1.NullableString) string {
	for _, contentType := range slices.Sorted(maps.Keys(templates)) {
		t, err := template.Parse(templates[contentType].GetValue())
		if err != nil {
			// Skip a template that does not parse, because the edges report that error. Only an older
			// release can have stored it, since templates are now validated when they are saved.
			continue
		}
		if found := t.Doubts(); len(found) > 0 {
			return fmt.Sprintf("%s, %s: %s", field, contentType, found[0])
		}
	}
	return ""
}

// usesLanguage reports whether any of the texts contains mapping template syntax, such as $input or #if.
func usesLanguage(texts map[string]string) bool {
	for _, text := range texts {
		for _, sign := range []string{"$input.", "$util.", "#if", "#set", "#foreach"} {
			if strings.Contains(text, sign) {
				return true
			}
		}
	}
	return false
}

// logs reports whether a method's settings ask for execution logs.
func logs(m *apigatewayv1.MethodSetting) bool {
	return m.GetLoggingLevel() != "" && m.GetLoggingLevel() != "OFF"
}

// deploymentGaps returns warnings about the settings in the given deployments that Postern stores but does
// not implement.
func deploymentGaps(deployments ...*statev1.Deployment) []string {
	f := gaps.NewSearch()
	for _, d := range deployments {
		f.Add("", d.GetRestApi())
		for _, r := range d.GetResources() {
			addResource(f, r)
		}
	}
	return f.Warnings()
}

// importedDoubts returns warnings about probable errors in the mapping templates of an imported API.
func importedDoubts(d *statev1.Deployment) []string {
	f := doubts.NewSearch()
	for _, r := range d.GetResources() {
		addResource(f, r)
	}
	return f.Warnings()
}

// servedSince returns the deployments that a change to a stage puts into service. These are the deployments
// of the stage and its canary in after that were not served in before.
func servedSince(a *restAPI, before, after *apigatewayv1.Stage) []*statev1.Deployment {
	old := []string{before.GetDeploymentId(), before.GetCanarySettings().GetDeploymentId()}
	var out []*statev1.Deployment
	for _, id := range distinct([]string{after.GetDeploymentId(), after.GetCanarySettings().GetDeploymentId()}) {
		if id != "" && !slices.Contains(old, id) {
			out = append(out, a.child(statev1.Type_TYPE_DEPLOYMENT, id).GetDeployment())
		}
	}
	return out
}

// addResource searches a resource's methods for settings that Postern does not implement, and adds them to
// f.
func addResource(f *service.GapSearch, r *apigatewayv1.Resource) {
	for _, verb := range slices.Sorted(maps.Keys(r.GetResourceMethods())) {
		f.Add(verb+" "+r.GetPath(), r.GetResourceMethods()[verb])
	}
}

// Ineffective describes the settings in a message that the service stores without effect.
func Ineffective(m proto.Message) []string { return gaps.WarningsFor(m) }
