// Package serverless expands the transform AWS::Serverless-2016-10-31, AWS SAM: each resource of SAM
// becomes the resources that AWS's translator makes of it, under the same logical ids. One id differs:
// that of an API's Deployment ends in a hash of ours over the definition. AWS's covers the order in
// which the keys of a template were written, which a decoded template no longer has.
//
// The package calls no service and knows no conditions: whoever uses it has settled them. What it doesn't
// expand it refuses, with the names of resource and property. Resources that Postern can't have stay as they are.
package serverless

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

type (
	object = map[string]any
	list   = []any
)

const (
	typePrefix   = "AWS::Serverless::"
	typeFunction = typePrefix + "Function"
	typeAPI      = typePrefix + "Api"
	implicitAPI  = "ServerlessRestApi"
)

// expansion is the work on one template.
type expansion struct {
	template   object // a copy, ours to change
	resources  object // those of the template
	made       object // those of the outcome
	parameters object
	partition  string
	events     map[string][]*event // of each API, by its logical id
	plan       object              // the usage plan that APIs share
	sharing    []*resource
	derived    map[string]string // "Function.Alias" → the alias's logical id
	renamed    map[string]string // a layer's id changes with its content
	failures   map[string]string // the first one of each resource
}

// Expand returns a template without resources of SAM: each becomes what AWS's translator makes of it.
// parameters has the values of the template's parameters and pseudo parameters. An error has the
// translator's words, as CloudFormation shows them after "Transform AWS::Serverless-2016-10-31 failed with: ".
//
// Call it once for an operation: an API with AlwaysDeploy gets another Deployment each second.
func Expand(template, parameters map[string]any) (map[string]any, error) {
	e := &expansion{
		template:   clone(template).(object),
		parameters: maps.Clone(parameters),
		made:       object{},
		plan:       object{},
		events:     map[string][]*event{},
		derived:    map[string]string{},
		renamed:    map[string]string{},
		failures:   map[string]string{},
	}
	e.partition, _ = parameters["AWS::Partition"].(string)
	// The translator knows no other pseudo parameters, and leaves references to them as they are.
	maps.DeleteFunc(e.parameters, func(name string, _ any) bool {
		return strings.HasPrefix(name, "AWS::") && name != "AWS::Region" && name != "AWS::Partition"
	})
	e.resources, _ = e.template["Resources"].(object)
	if len(e.resources) == 0 {
		e.failTemplate("'Resources' section is required")
		return nil, e.err()
	}
	for id, v := range e.resources {
		if r, ok := v.(object); !ok {
			e.failTemplate("All 'Resources' must be Objects. If you're using YAML, this may be an indentation issue.")
		} else if properties := r["Properties"]; isServerless(r) && properties == nil {
			r["Properties"] = object{}
		} else if _, ok := properties.(object); isServerless(r) && !ok {
			e.fail(id, "Attribute 'Properties' should be a map.")
		}
	}
	// Each step relies on the one before it, and reads what it found to be well formed.
	for _, step := range []func(){e.addImplicitAPI, e.applyGlobals, e.expandResources} {
		if len(e.failures) > 0 {
			break
		}
		step()
	}
	if err := e.err(); err != nil {
		return nil, err
	}
	delete(e.template, "Transform")
	delete(e.template, "Globals")
	e.template["Resources"] = e.made
	return rewrite(e.template, e.relink).(object), nil
}

func isServerless(r object) bool {
	kind, _ := r["Type"].(string)
	return strings.HasPrefix(kind, typePrefix)
}

// expandResources makes the outcome's resources. Functions come first: their events add to the APIs.
func (e *expansion) expandResources() {
	expand := map[string]func(*resource){
		typeFunction:                (*resource).function,
		typeAPI:                     (*resource).api,
		typePrefix + "Application":  (*resource).application,
		typePrefix + "LayerVersion": (*resource).layer,
	}
	ids := slices.Sorted(maps.Keys(e.resources))
	rank := func(id string) int {
		return slices.Index([]any{typeFunction, typeAPI}, e.resources[id].(object)["Type"])
	}
	slices.SortStableFunc(ids, func(a, b string) int { return rank(a) - rank(b) })
	for _, id := range ids {
		r := e.resources[id].(object)
		connectors, _ := r["Connectors"].(object)
		for name := range connectors {
			e.made[id+name] = object{"Type": typePrefix + "Connector"}
		}
		delete(r, "Connectors")
		delete(r, "IgnoreGlobals")
		kind, _ := r["Type"].(string)
		if do := expand[kind]; do != nil {
			do(&resource{expansion: e, id: id, attributes: r, properties: r["Properties"].(object)})
		} else {
			if name, ok := strings.CutPrefix(kind, typePrefix); ok {
				if !slices.Contains(foreignResources, name) {
					e.fail(id, "SAM has no resource type %s.", kind)
				}
				r["Type"] = foreignType(name)
			}
			e.made[id] = r
		}
	}
	if len(e.sharing) > 0 {
		e.sharing[0].addPlan("Serverless", e.plan, object{}, e.sharing)
	}
}

func (e *expansion) failTemplate(text string) {
	e.failures[""] = "Structure of the SAM template is invalid. " + text
}

func (e *expansion) fail(id, format string, args ...any) {
	if e.failures[id] == "" {
		e.failures[id] = fmt.Sprintf("Resource with id [%s] is invalid. ", id) + fmt.Sprintf(format, args...)
	}
}

// refuse tells of what AWS's translator does and this package doesn't.
func (e *expansion) refuse(id, format string, args ...any) {
	e.fail(id, "Postern doesn't expand "+format+".", args...)
}

func (e *expansion) err() error {
	if len(e.failures) == 0 {
		return nil
	}
	var texts []string
	for _, id := range slices.Sorted(maps.Keys(e.failures)) {
		texts = append(texts, e.failures[id])
	}
	return fmt.Errorf("Invalid Serverless Application Specification document. Number of errors found: %d. %s",
		len(texts), strings.Join(texts, " "))
}
