package access

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/wildcard"
)

// The search of a policy is the most expensive part of a check, and the APIs of a project usually have the same policy, apart from
// their own ARNs. If no policy names a method, the result depends only on the methods' types of authorization. This file searches
// such a policy once, with a stand-in method for each type, such as GET /AWS_IAM. It then moves the examples to real methods.

// sharedOpenings holds the searches of a survey. The zero value is ready for use.
type sharedOpenings struct {
	// searches maps a key to a func() opening.
	searches sync.Map
}

// of returns the same as openingOf, except that its examples may be for other methods.
func (s *sharedOpenings) of(d *policy.Document, methods []DeployedMethod, stageARN string, e entrance) opening {
	endpoint := e.parsedEndpointPolicy()
	if namesMethods(d) || namesMethods(endpoint) {
		return openingOf(d, methods, stageARN, e)
	}
	firstByPath := map[string]DeployedMethod{}
	for _, m := range slices.Backward(methods) {
		firstByPath["/"+m.GetAuthorizationType()] = m
	}
	paths := slices.Sorted(maps.Keys(firstByPath))
	var standIns []DeployedMethod
	for _, path := range paths {
		standIns = append(standIns, DeployedMethod{Method{Verb: "GET", Path: path}, firstByPath[path].methodSettings})
	}
	key := fmt.Sprintf("%q %q %q %q %q", paths, meaningAt(d, stageARN), meaningAt(endpoint, stageARN), e.context, e.condition)
	search, _ := s.searches.LoadOrStore(key, sync.OnceValue(func() opening { return openingOf(d, standIns, stageARN, e) }))
	o := search.(func() opening)()
	examples := o.examples
	o.examples = nil
	for _, example := range examples {
		// The search also tries each path with a trailing slash.
		actual := firstByPath[strings.TrimSuffix(example.path, "/")].Example()
		o.examples = append(o.examples, Request{Verb: actual.Verb, path: actual.path, headers: example.headers})
	}
	return o
}

// meaningAt returns a text that is equal for two policies that decide alike at their stages. The policy must not name methods.
func meaningAt(d *policy.Document, stageARN string) string {
	var covers []bool
	for i := range d.Statements() {
		for _, resource := range d.View(i).Resource.Values {
			covers = append(covers, wildcard.Match(resource, stageARN+"GET/path"))
		}
	}
	apiARN, _, _ := strings.Cut(stageARN, "/")
	// A policy can depend on the API's region and account without naming them, so only the ID is left out.
	scope := apiARN[:strings.LastIndex(apiARN, ":")]
	return fmt.Sprint(scope, covers, strings.ReplaceAll(string(d.Text()), apiARN+"/", "execute-api:/"))
}
