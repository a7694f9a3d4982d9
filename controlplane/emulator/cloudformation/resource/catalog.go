package resource

import (
	_ "embed"
	"slices"
	"strings"
	"sync"
)

// catalog.txt has a line for every resource type of AWS: its name, the names of its properties, and the
// names of its string attributes, which begin with "@". The suffix "!" marks a property whose change replaces
// the resource, and the attribute that identifies the resource. The file has the same source and licence as
// types.json, and is generated with it.
//
//go:embed catalog.txt
var catalogText string

// catalogEntry describes a type in less detail than types.json does.
type catalogEntry struct {
	// schema gives the names of the properties and attributes, but not their types.
	schema Schema
	// name is the property that holds the resource's name, or "" if there is none.
	name string
	// identifier is the attribute that identifies the resource, or "" if there is none.
	identifier string
}

// catalog maps the name of each type to its entry.
var catalog = sync.OnceValue(func() map[string]*catalogEntry {
	all := map[string]*catalogEntry{}
	for line := range strings.Lines(catalogText) {
		if words := strings.Fields(line); len(words) > 0 {
			all[words[0]] = parseEntry(words[0], words[1:])
		}
	}
	return all
})

func parseEntry(kind string, words []string) *catalogEntry {
	entry := &catalogEntry{schema: Schema{Properties: map[string]property{}, Attributes: map[string]struct{}{}}}
	for _, word := range words {
		word, marked := strings.CutSuffix(word, "!")
		attribute, isAttribute := strings.CutPrefix(word, "@")
		switch {
		case isAttribute:
			entry.schema.Attributes[attribute] = struct{}{}
			if marked {
				entry.identifier = attribute
			}
		case marked:
			entry.schema.Properties[word] = property{Replaces: "yes"}
		default:
			entry.schema.Properties[word] = property{}
		}
	}
	noun := nounOf(kind)
	for _, name := range []string{"Name", strings.TrimPrefix(noun, "Global") + "Name", noun + "Name"} {
		if entry.schema.Properties[name].Replaces == "yes" {
			entry.name = name
			entry.schema.Identifier = []string{name}
		}
	}
	return entry
}

// reservedOrganizations cannot be the first part of a type that a third party registers.
var reservedOrganizations = []string{"alexa", "amazon", "amzn", "ask", "aws", "custom", "dev"}

// CanExistOnAWS reports whether AWS has a resource type, or could have it as an extension that a
// third party has registered, such as MongoDB::Atlas::Cluster.
func CanExistOnAWS(kind string) bool {
	if _, ok := catalog()[kind]; ok || IsSupported(kind) {
		return true
	}
	parts := strings.Split(strings.TrimSuffix(kind, "::MODULE"), "::")
	if len(parts) != 3 || slices.Contains(parts, "") || strings.ContainsAny(strings.Join(parts, ""), ": ") {
		return false
	}
	if slices.Contains(reservedOrganizations, strings.ToLower(parts[0])) {
		return false
	}
	// If the type exists under the prefix AWS, as for AWZ::ApiGateway::RestApi, treat the name as a typo
	// rather than as a third party's extension.
	_, misspelt := catalog()["AWS::"+parts[1]+"::"+parts[2]]
	return !misspelt || len(parts[0]) > len("AWS")+1
}
