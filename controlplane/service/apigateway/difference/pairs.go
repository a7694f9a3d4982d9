package difference

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// methodsByName holds the methods of one version under names such as "GET /pets".
type methodsByName = map[string]*apigatewayv1.Method

// A methodPair names the old and the new method that serve the same request. A name is empty if that version has no such method.
type methodPair struct{ old, changed string }

// allPairs returns the result of routedPairs, and also pairs the remaining methods by their names. Such methods remain if a
// file has paths that are not valid routes, such as paths with placeholders.
func allPairs(old, changed methodsByName) []methodPair {
	pairs, _ := routedPairs(old, changed)
	isPaired := map[string]bool{}
	for _, pair := range pairs {
		isPaired[pair.old] = true
		isPaired[pair.changed] = true
	}
	for name := range union(old, changed) {
		if !isPaired[name] {
			pairs = append(pairs, methodPair{name, name})
		}
	}
	return pairs
}

var verbs = []string{"DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT"}

// routedPairs returns the methods that an edge chooses for sample requests to every resource of both versions.
func routedPairs(old, changed methodsByName) ([]methodPair, error) {
	oldRouter, err := routerOf(old)
	if err != nil {
		return nil, err
	}
	newRouter, err := routerOf(changed)
	if err != nil {
		return nil, err
	}
	pairs := map[methodPair]bool{}
	for path := range samplePaths(old, changed) {
		for _, verb := range verbs {
			var params route.Params
			var pair methodPair
			pair.old, _ = oldRouter.Match(path, verb, &params)
			pair.changed, _ = newRouter.Match(path, verb, &params)
			pairs[pair] = true
		}
	}
	delete(pairs, methodPair{})
	return slices.SortedFunc(maps.Keys(pairs), func(a, b methodPair) int {
		return cmp.Or(cmp.Compare(a.old, b.old), cmp.Compare(a.changed, b.changed))
	}), nil
}

// routerOf returns a router whose values are the methods' names.
func routerOf(methods methodsByName) (*route.Router[string], error) {
	var routes []route.Route[string]
	for name := range methods {
		verb, path, _ := strings.Cut(name, " ")
		routes = append(routes, route.Route[string]{Path: path, Method: verb, Value: name})
	}
	return route.NewRouter(routes)
}

var pathParameter = pattern.Lazy(`\{[^/]*\}`)

// samplePaths returns a path for each resource, and for each overlap of an added or removed method with another resource.
func samplePaths(old, changed methodsByName) map[string]bool {
	samples := map[string]bool{}
	add := func(path string) {
		// Replace each parameter with an encoded space, which no literal segment can match. A greedy parameter also needs a
		// second sample with several segments.
		short := pathParameter().ReplaceAllString(path, "%20")
		samples[short] = true
		if strings.HasSuffix(path, "+}") {
			samples[short+strings.Repeat("/%20", 8)] = true
		}
	}
	all, moved := map[string][]string{}, map[string][]string{}
	for name := range union(old, changed) {
		_, path, _ := strings.Cut(name, " ")
		add(path)
		if !strings.Contains(path, "{") {
			continue
		}
		all[path] = strings.Split(path, "/")
		if old[name] == nil || changed[name] == nil {
			moved[path] = all[path]
		}
	}
	for _, a := range moved {
		for _, b := range all {
			if shared, ok := overlap(a, b); ok {
				add(strings.Join(shared, "/"))
			}
		}
	}
	return samples
}

// overlap returns a path that two resources both match, as /a/b for /a/{x} and /{y}/b. There is no such path if their literal
// segments conflict.
func overlap(a, b []string) (shared []string, ok bool) {
	if len(a) > len(b) {
		a, b = b, a
	}
	shared = slices.Clone(b)
	for i, segment := range a {
		switch {
		case strings.HasPrefix(segment, "{"):
		case strings.HasPrefix(b[i], "{"):
			shared[i] = segment
		case segment != b[i]:
			return nil, false
		}
	}
	return shared, true
}
