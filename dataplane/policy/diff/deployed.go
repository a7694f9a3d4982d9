package diff

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/dataplane/policy"
)

var exactAPI = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(arn:[a-z-]+:execute-api:[a-z0-9-]+:\d+:)([\w-]+)/`)
})

// CutAPI returns the ID of the API that a resource belongs to, and the text before the ID. The result ok is false unless the
// resource is the ARN of exactly one API.
func CutAPI(resource string) (before, id string, ok bool) {
	match := exactAPI().FindStringSubmatch(resource)
	if match == nil {
		return "", "", false
	}
	return match[1], match[2], true
}

// Owned is a resource policy, or nil, together with its API.
type Owned struct {
	Document *policy.Document
	// Owner is the ID of the API that stores the policy, if it is known. A policy that was copied from another API still has that
	// API's ID in its resources, so the resources alone do not show the owner.
	Owner string
}

// DeployedAPI returns the value of Options.Under for comparing a deployed policy with a source, in either order. AWS replaces
// execute-api:/ with the API's ARN when it stores a policy. The result is empty unless exactly one of the policies has that short
// form, and the other policy has an owner or adds the ARN of exactly one API.
func DeployedAPI(source, deployed Owned) string {
	if deployed.hasShortForm() {
		source, deployed = deployed, source
	}
	if !source.hasShortForm() || deployed.hasShortForm() {
		return ""
	}
	written := source.sortedResources()
	var apis []string
	for _, resource := range deployed.sortedResources() {
		before, id, ok := CutAPI(resource)
		if ok && deployed.Owner != "" {
			return before + deployed.Owner + "/"
		}
		if _, isShared := slices.BinarySearch(written, resource); ok && !isShared {
			apis = append(apis, before+id+"/")
		}
	}
	if apis = slices.Compact(apis); len(apis) != 1 {
		return ""
	}
	return apis[0]
}

func (o Owned) hasShortForm() bool {
	return slices.ContainsFunc(o.sortedResources(), func(resource string) bool { return strings.HasPrefix(resource, apiService+":/") })
}

func (o Owned) sortedResources() (all []string) {
	for i := 0; o.Document != nil && i < o.Document.Statements(); i++ {
		all = append(all, o.Document.View(i).Resource.Values...)
	}
	slices.Sort(all)
	return all
}
