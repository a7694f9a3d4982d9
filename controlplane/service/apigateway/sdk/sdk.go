// Package sdk generates client libraries for deployed APIs. It is pure: it takes the description of an API
// and returns the library's files.
package sdk

import (
	"archive/zip"
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"text/template"
	"time"
	"unicode"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// API describes the deployed stage that the generated client library calls.
type API struct {
	Name   string
	URL    string
	Region string
	// Resources holds the resources of the stage's deployment.
	Resources []*apigatewayv1.Resource
}

// Method describes one function of the generated client library, which calls one method of the API.
type Method struct {
	Verb string `json:"verb"`
	Path string `json:"path"`
	// Headers lists the parameters that are sent as headers. Parameters that are neither headers nor path
	// variables are sent in the query string.
	Headers []string `json:"headers,omitempty"`
}

//go:embed client.js
var client string

//go:embed readme.md
var readme string

// folder is the library's directory in the archive.
const folder = "apiGateway-js-sdk/"

// JavaScript returns a library for browsers and Node.js, as a ZIP archive.
func JavaScript(a API) ([]byte, error) {
	methods := Methods(a.Resources)
	described, err := json.MarshalIndent(map[string]any{"url": a.URL, "region": a.Region, "methods": methods}, "  ", "  ")
	if err != nil {
		return nil, err
	}
	page, err := template.New("readme").Parse(readme)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	if err := page.Execute(&text, map[string]any{"API": a, "Methods": methods}); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	archive := zip.NewWriter(&out)
	for _, file := range []struct{ name, text string }{
		{"apigClient.js", strings.Replace(client, "/* API */ {}", string(described), 1)},
		{"README.md", text.String()},
	} {
		// Use the earliest date that the ZIP format allows, because some programs reject a file without a
		// date.
		w, err := archive.CreateHeader(&zip.FileHeader{
			Name:     folder + file.name,
			Method:   zip.Deflate,
			Modified: time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC),
		})
		if err != nil {
			return nil, err
		}
		if _, err := w.Write([]byte(file.text)); err != nil {
			return nil, err
		}
	}
	err = archive.Close()
	return out.Bytes(), err
}

// Methods returns the library's functions, keyed by name. For example, GET /pets/{petId} becomes
// petsPetIdGet and GET / becomes rootGet.
func Methods(resources []*apigatewayv1.Resource) map[string]Method {
	out := make(map[string]Method)
	for _, r := range resources {
		verbs := make([]string, 0, len(r.GetResourceMethods()))
		for verb := range r.GetResourceMethods() {
			if verb != "ANY" {
				verbs = append(verbs, verb)
			}
		}
		if r.GetResourceMethods()["ANY"] != nil {
			verbs = []string{"DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT"}
		}
		slices.Sort(verbs)
		for _, verb := range verbs {
			configured := r.GetResourceMethods()[verb]
			if configured == nil {
				configured = r.GetResourceMethods()["ANY"]
			}
			m := Method{Verb: verb, Path: r.GetPath()}
			for key := range configured.GetRequestParameters().GetEntries() {
				if name, ok := strings.CutPrefix(key, "method.request.header."); ok {
					m.Headers = append(m.Headers, name)
				}
			}
			slices.Sort(m.Headers)
			name := function(r.GetPath(), verb)
			// Different paths such as /a-b and /a/b can produce the same name, so add a number.
			for n := 2; out[name].Verb != ""; n++ {
				name = fmt.Sprintf("%s%d", function(r.GetPath(), verb), n)
			}
			out[name] = m
		}
	}
	return out
}

// function returns the name of the function for a method.
func function(path, verb string) string {
	words := strings.FieldsFunc(path, func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) })
	if len(words) == 0 {
		words = []string{"root"}
	}
	var name strings.Builder
	for i, word := range append(words, strings.ToLower(verb)) {
		first := []rune(word)
		if i == 0 {
			first[0] = unicode.ToLower(first[0])
		} else {
			first[0] = unicode.ToUpper(first[0])
		}
		name.WriteString(string(first))
	}
	return name.String()
}
