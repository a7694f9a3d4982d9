package apigateway

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/dataplane/mapping/template"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// This file validates parameter mappings, which copy a value from one request or response to another. A
// mapping's source and destination are expressions such as method.request.header.Accept.

// parameterName matches what may follow "header.", "querystring." or "path.".
var parameterName = pattern.Lazy(`^[a-zA-Z0-9._$:\[\]~!#%^&*+|'@-]+$`)

// cutParameter splits an expression such as method.request.header.Accept into the location ("header") and
// the name ("Accept") that follow prefix. ok is false unless the location is one of locations.
func cutParameter(expression, prefix string, locations ...string) (location, name string, ok bool) {
	rest, ok := strings.CutPrefix(expression, prefix)
	if !ok {
		return "", "", false
	}
	location, name, ok = strings.Cut(rest, ".")
	return location, name, ok && slices.Contains(locations, location) && parameterName().MatchString(name)
}

// isRequestParameter reports whether a method may declare a parameter with this name.
func isRequestParameter(name string) bool {
	_, _, ok := cutParameter(name, "method.request.", "header", "querystring", "path")
	return ok
}

// isGeneralSource reports whether an expression is a source that does not
// depend on the request or response: a literal in single quotes, a context
// variable or a stage variable.
func isGeneralSource(expression string) bool {
	if len(expression) >= 2 && strings.HasPrefix(expression, "'") && strings.HasSuffix(expression, "'") {
		return true
	}
	for _, prefix := range []string{"context.", "stageVariables."} {
		if name, ok := strings.CutPrefix(expression, prefix); ok && name != "" {
			return true
		}
	}
	return false
}

// isBody reports whether a mapping expression refers to the whole body, such as method.request.body, or to
// a JSON path within that body.
func isBody(expression, body string) bool {
	rest, ok := strings.CutPrefix(expression, body)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// checkRequestMapping checks one request mapping of an integration and describes its problem, or returns ""
// if it is valid. The method must declare the parameter that the source names.
func checkRequestMapping(m *apigatewayv1.Method, destination, source string) (fault string) {
	if _, _, ok := cutParameter(destination, "integration.request.", "header", "querystring", "path"); !ok {
		return "Invalid mapping expression specified: " + destination
	}
	if isGeneralSource(source) || isBody(source, "method.request.body") {
		return ""
	}
	location, _, ok := cutParameter(source, "method.request.", "header", "querystring", "path", "multivalueheader", "multivaluequerystring")
	if !ok {
		return "Invalid mapping expression specified: " + source
	}
	if _, declared := m.GetRequestParameters().GetEntries()[source]; !declared && !strings.HasPrefix(location, "multivalue") {
		return "Invalid mapping expression parameter specified: " + source
	}
	return ""
}

// checkResponseMapping is like checkRequestMapping, for a parameter mapping of an integration response. The
// method response with the same status code must declare the destination header.
func checkResponseMapping(m *apigatewayv1.Method, status, destination, source string) (fault string) {
	if _, _, ok := cutParameter(destination, "method.response.", "header"); !ok {
		return "Invalid mapping expression specified: " + destination
	}
	if _, declared := m.GetMethodResponses()[status].GetResponseParameters().GetEntries()[destination]; !declared {
		return "Invalid mapping expression parameter specified: " + destination
	}
	if isGeneralSource(source) || isBody(source, "integration.response.body") {
		return ""
	}
	if _, _, ok := cutParameter(source, "integration.response.", "header", "multivalueheader"); !ok {
		return "Invalid mapping expression specified: " + source
	}
	return ""
}

// checkMappings checks all mappings and reports their faults together.
func checkMappings(mappings map[string]string, check func(destination, source string) string) error {
	var faults []string
	for _, destination := range slices.Sorted(maps.Keys(mappings)) {
		if fault := check(destination, mappings[destination]); fault != "" {
			faults = append(faults, fault)
		}
	}
	if len(faults) == 0 {
		return nil
	}
	return apierr.BadRequest("Invalid mapping expression specified: Validation Result: warnings : [], errors : [%s]",
		strings.Join(faults, ", "))
}

var mediaType = pattern.Lazy(`^[a-zA-Z0-9!#$&^_.+*-]+/[a-zA-Z0-9!#$&^_.+*-]+( *;.*)?$`)

// checkTemplates checks that mapping templates can be parsed and have valid content types. This is stricter
// than AWS, which stores a template that can't be parsed and then fails the calls that need it.
func checkTemplates(templates map[string]*awsv1.NullableString) error {
	return checkTexts(templates, func(text string) error {
		_, err := template.Parse(text)
		return err
	})
}

// checkTexts checks the sizes and content types of templates, and validates each template with parse.
func checkTexts(templates map[string]*awsv1.NullableString, parse func(text string) error) error {
	var faults []string
	for _, contentType := range slices.Sorted(maps.Keys(templates)) {
		text := templates[contentType].GetValue()
		if len(text) > template.MaxTemplate {
			return apierr.BadRequest("The mapping template for %s exceeds the maximum size of 300 KB", contentType)
		}
		if contentType != "$default" && !mediaType().MatchString(contentType) {
			faults = append(faults, "Invalid content type specified: "+contentType)
		}
		if err := parse(text); err != nil {
			faults = append(faults, fmt.Sprintf("Invalid mapping template specified for %s: %s", contentType, err))
		}
	}
	if len(faults) == 0 {
		return nil
	}
	return apierr.BadRequest("Validation Result: warnings : [], errors : [%s]", strings.Join(faults, ", "))
}

// storedTemplates returns the stored form of a map of mapping templates. An empty template becomes null,
// which is how later responses show it.
func storedTemplates(given *awsv1.NullableStringMap) *awsv1.NullableStringMap {
	if given == nil {
		return nil
	}
	out := &awsv1.NullableStringMap{Entries: make(map[string]*awsv1.NullableString)}
	for contentType, t := range given.GetEntries() {
		out.Entries[contentType] = &awsv1.NullableString{}
		if t.GetValue() != "" {
			out.Entries[contentType].Value = new(t.GetValue())
		}
	}
	return out
}
