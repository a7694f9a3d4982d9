package diff

import (
	"cmp"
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

// DeployedAPI returns the value of Options.Under for comparing a deployed policy with a source, in either order. A resource policy
// decides only the requests to its own API, and AWS replaces execute-api:/ with that API's ARN when it stores the policy. The
// result is empty unless the policies show exactly one such API.
func DeployedAPI(source, deployed Owned) string {
	if source.Owner != "" && deployed.Owner != "" && source.Owner != deployed.Owner {
		return ""
	}
	if deployed.HasShortForm() {
		source, deployed = deployed, source
	}
	owner := cmp.Or(deployed.Owner, source.Owner)
	written := source.sortedResources()
	var own, added []string
	for _, resource := range slices.Concat(written, deployed.sortedResources()) {
		before, id, ok := CutAPI(resource)
		_, isWritten := slices.BinarySearch(written, resource)
		switch {
		case ok && id == owner:
			own = append(own, before+id+"/")
		case ok && !isWritten:
			added = append(added, before+cmp.Or(owner, id)+"/")
		}
	}
	apis := own
	if len(own) == 0 && source.HasShortForm() && !deployed.HasShortForm() {
		apis = added
	}
	if apis = slices.Compact(apis); len(apis) != 1 {
		return ""
	}
	return apis[0]
}

// HasShortForm reports whether a resource begins with execute-api:/, which stands for the policy's own API.
func (o Owned) HasShortForm() bool {
	return slices.ContainsFunc(o.sortedResources(), func(resource string) bool { return strings.HasPrefix(resource, apiService+":/") })
}

func (o Owned) sortedResources() (all []string) {
	for i := 0; o.Document != nil && i < o.Document.Statements(); i++ {
		all = append(all, o.Document.View(i).Resource.Values...)
	}
	slices.Sort(all)
	return all
}
