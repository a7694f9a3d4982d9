package resource

import (
	_ "embed"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
)

// catalog.txt has a line for every resource type of AWS: its name, then the names of its properties.
// It has the same source and licence as types.json, and is generated with it.
//
//go:embed catalog.txt
var catalogText string

// catalog maps the name of each type to the names of its properties.
var catalog = sync.OnceValue(func() map[string][]string {
	all := map[string][]string{}
	for line := range strings.Lines(catalogText) {
		if names := strings.Fields(line); len(names) > 0 {
			all[names[0]] = names[1:]
		}
	}
	return all
})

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

// PropertiesUnknownToAWS returns the top-level properties that a type does not have on AWS. It
// returns nil for an extension, whose properties are not known.
func PropertiesUnknownToAWS(kind string, properties values) []string {
	known, ok := catalog()[kind]
	if !ok {
		return nil
	}
	return slices.DeleteFunc(tree.Keys(properties), func(name string) bool { return slices.Contains(known, name) })
}
