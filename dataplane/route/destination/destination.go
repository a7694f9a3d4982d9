// Package destination parses the target of a command, so that every command accepts the same forms: API/STAGE,
// API/STAGE/PATH, and a URL with or without its scheme.
package destination

import (
	"cmp"
	"iter"
	"net/url"
	"strings"

	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/internal/pattern"
)

// Destination is a parsed target. It is empty for a plain name, such as a host name or the name of an API.
type Destination struct {
	// URL is set if the target is a URL. It always has a scheme.
	URL string
	// API is the ID or the name of an API. For a URL, it is empty unless the host is one of the API's own names.
	API   string
	Stage string
	// Path follows the stage, and includes the query. It is empty if the target ends with the stage.
	Path string
	// Region and Endpoint are set if the host of a URL contains them.
	Region, Endpoint string
}

// Parse parses a target. The name of an API can contain dots and slashes, so Parse calls isAPI if the target is ambiguous.
func Parse(text string, isAPI func(name string) bool) Destination {
	first, rest, hasSlash := strings.Cut(text, "/")
	switch {
	case strings.HasSuffix(first, ":") && strings.HasPrefix(rest, "/"):
		return parseURL(text)
	case !hasSlash || first == "":
		return Destination{}
	case route.ParseHost(first).Region != "":
		return parseURL("https://" + text)
	}
	isHost := strings.Contains(first, ".") && !strings.Contains(first, " ")
	if isHost || strings.Contains(rest, "/") {
		for end := strings.LastIndex(text, "/"); end > 0; end = strings.LastIndex(text[:end], "/") {
			if isAPI(text[:end]) {
				return stageOf(text[:end], text[end+1:])
			}
		}
	}
	if isHost {
		return parseURL("https://" + text)
	}
	return stageOf(first, rest)
}

func parseURL(text string) Destination {
	var d Destination
	// The caller reports an invalid URL.
	if u, err := url.Parse(text); err == nil {
		if host := route.ParseHost(u.Host); host.API != "" {
			d = stageOf(host.API, strings.TrimPrefix(u.RequestURI(), "/"))
			d.Region = host.Region
			d.Endpoint = host.Endpoint
		}
	}
	d.URL = text
	return d
}

func stageOf(api, rest string) Destination {
	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		return Destination{API: api, Stage: rest}
	}
	return Destination{API: api, Stage: rest[:end], Path: "/" + strings.TrimPrefix(rest[end:], "/")}
}

// DefaultPath chooses the path of a request to a stage for which the user has named none. It returns the shortest of the
// paths that have no parameters, or "" if there is no such path.
func DefaultPath(paths iter.Seq[string]) (shortest string) {
	for path := range paths {
		isShorter := shortest == "" || cmp.Or(cmp.Compare(len(path), len(shortest)), cmp.Compare(path, shortest)) < 0
		if isShorter && !strings.Contains(path, "{") {
			shortest = path
		}
	}
	return shortest
}

var pathParameter = pattern.Lazy(`\{[^}]*\}`)

// ExamplePath returns the path of a resource, with the value 1 for each parameter.
func ExamplePath(resourcePath string) string { return FillPath(resourcePath, "1") }

// FillPath returns the path of a resource, with the same value for each parameter.
func FillPath(resourcePath, value string) string {
	return pathParameter().ReplaceAllLiteralString(resourcePath, value)
}
