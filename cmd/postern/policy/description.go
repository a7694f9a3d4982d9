package policy

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service/apigateway/difference"
	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const fromExport = "deploy both versions, and pass the output of `aws apigateway get-export --parameters extensions=apigateway`"

// description holds the settings besides the policy with which a file decides who can call its API.
type description struct {
	// format names the kind of file.
	format string
	// endpointType is empty if the file does not show the type.
	endpointType string
	// isTypeHidden is true if a variable stands for the type.
	isTypeHidden bool
	content      *statev1.Deployment
	// hasMethods is false if the file says nothing about the API's methods, and lacksMethods is true if it takes some from elsewhere.
	hasMethods, lacksMethods bool
	// unread holds the parts that may decide access and could not be interpreted. Each key says why, and what to do.
	unread map[string]string
}

func (d *description) addUnread(part string, format string, args ...any) {
	if d.unread == nil {
		d.unread = map[string]string{}
	}
	d.unread[fmt.Sprintf(format, args...)] = part
}

func describeRestAPI(root *document.Value) description {
	isDisabled, _ := root.Get("disableExecuteApiEndpoint").Bool()
	return description{
		format:       "get-rest-api",
		endpointType: endpointTypeOf(root.Get("endpointConfiguration")),
		content:      &statev1.Deployment{RestApi: &apigatewayv1.RestApi{DisableExecuteApiEndpoint: &isDisabled}},
	}
}

func describeDefinition(root *document.Value) description {
	d := description{format: "OpenAPI", hasMethods: root.Get("paths") != nil}
	for _, configuration := range endpointConfigurations(root) {
		d.endpointType = cmp.Or(d.endpointType, endpointTypeOf(configuration))
		if hasEndpoints(configuration) {
			d.endpointType = cmp.Or(d.endpointType, "PRIVATE")
		}
	}
	const unreadable = "The definitions differ in more than their policies, and cannot be read in full (%s); " + fromExport + "."
	definition, err := openapi.New(root)
	if err == nil {
		api := definition.API(openapi.Options{OnlyAccess: true, NoDocumentation: true})
		d.content = api.Content
		if len(api.Errors) == 0 {
			return d
		}
		err = api.Errors[0]
	}
	problem := err.Error()
	if located, ok := errors.AsType[*document.Error](err); ok {
		// The line is left out, because it depends on the length of the policy.
		problem = located.Message
	}
	d.lacksMethods = true
	d.addUnread(withoutPolicy(root), unreadable, problem)
	return d
}

// withoutPolicy returns the canonical text of an OpenAPI definition or a serverless.yml, apart from its policy.
func withoutPolicy(v *document.Value) string {
	var parts []string
	for _, f := range v.Fields {
		switch f.Key {
		case policyExtension, "resourcePolicy":
		case "provider", "apiGateway":
			parts = append(parts, f.Key+":"+f.Value.Text+withoutPolicy(f.Value))
		default:
			parts = append(parts, f.Key+":"+f.Value.Canonical())
		}
	}
	slices.Sort(parts)
	return "{" + strings.Join(parts, ",") + "}"
}

// statedAlsoBy returns the part of the content that can be compared with another file. Files of one format have the same
// defaults. Files of different formats are compared only in the settings that both state.
func (d description) statedAlsoBy(other description) *statev1.Deployment {
	content := &statev1.Deployment{RestApi: &apigatewayv1.RestApi{}}
	own := cmp.Or(d.content.GetRestApi(), &apigatewayv1.RestApi{})
	isAlike := d.format == other.format
	if isAlike || cmp.Or(other.content.GetRestApi(), &apigatewayv1.RestApi{}).DisableExecuteApiEndpoint != nil {
		content.RestApi.DisableExecuteApiEndpoint = own.DisableExecuteApiEndpoint
	}
	if isAlike {
		content.RestApi.ApiKeySource = new(cmp.Or(own.GetApiKeySource(), "HEADER"))
		content.Authorizers = d.content.GetAuthorizers()
	}
	if d.hasMethods && other.hasMethods {
		content.Resources = d.content.GetResources()
	}
	return content
}

// surroundings is the comparison of two files apart from their policies.
type surroundings struct {
	// access lists the changes of access.
	access []difference.Access
	// doubts contains a sentence for each difference whose effect is unknown.
	doubts []string
	// compared names the settings that both files state.
	compared []string
}

// compareSurroundings compares the settings of two files that each describe an API. isKindGiven is true if the user has
// named the kind of the API.
func compareSurroundings(oldFile, newFile policyFile, isKindGiven bool) (s surroundings) {
	if oldFile.describe == nil || newFile.describe == nil {
		return s
	}
	old, changed := oldFile.describe(), newFile.describe()
	switch {
	case old.endpointType != "" && changed.endpointType != "":
		s.compared = append(s.compared, "the endpoint type")
		s.access = changeOfType(old.endpointType, changed.endpointType)
	case old.endpointType == changed.endpointType:
	case old.isTypeHidden || changed.isTypeHidden:
		s.doubts = append(s.doubts, "A variable hides the API's endpoint type in one file; "+fromServerless+".")
	case old.format != changed.format:
	case changed.endpointType == "":
		s.doubts = append(s.doubts, "The new file no longer shows that the API is "+old.endpointType+".")
	case !isKindGiven:
		s.doubts = append(s.doubts, "Only the new file shows the API's endpoint type. If the type stays the same, name it with --kind.")
	}
	s.access = append(s.access, difference.AccessOf(old.statedAlsoBy(changed), changed.statedAlsoBy(old))...)
	if old.hasMethods && changed.hasMethods && !old.lacksMethods && !changed.lacksMethods {
		s.compared = append(s.compared, "the methods' authorization")
	}
	if old.format != changed.format && (!old.hasMethods || !changed.hasMethods) {
		return s
	}
	reasons := slices.AppendSeq(slices.Collect(maps.Keys(old.unread)), maps.Keys(changed.unread))
	slices.Sort(reasons)
	for _, reason := range slices.Compact(reasons) {
		if old.unread[reason] != changed.unread[reason] {
			s.doubts = append(s.doubts, reason)
		}
	}
	return s
}

// changeOfType describes who gains or loses access if an API's endpoint type changes.
func changeOfType(from, to string) []difference.Access {
	effect := difference.Unclear
	switch {
	case from == to:
		return nil
	case from == "PRIVATE":
		effect = difference.Gain
	case to == "PRIVATE":
		effect = difference.Lose
	}
	who := fmt.Sprintf("callers on the internet, because the endpoint type changes from %s to %s", from, to)
	return []difference.Access{{Effect: effect, Who: who, Methods: []string{"all methods"}}}
}
