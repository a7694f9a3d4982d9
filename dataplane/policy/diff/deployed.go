package diff

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/posternhq/postern/dataplane/policy"
)

var exactAPI = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^arn:[a-z-]+:execute-api:[a-z0-9-]+:\d+:[\w-]+/`) })

// DeployedAPI returns the value of Options.Under for comparing a deployed policy with a source, in either order. AWS replaces
// execute-api:/ with the API's ARN when it stores a policy. The result is empty unless exactly one of the policies has that short
// form, and the other policy adds the ARN of exactly one API.
func DeployedAPI(a, b *policy.Document) string {
	isShort := func(resource string) bool { return strings.HasPrefix(resource, apiService+":/") }
	source, deployed := sortedResources(a), sortedResources(b)
	if slices.ContainsFunc(deployed, isShort) {
		source, deployed = deployed, source
	}
	if !slices.ContainsFunc(source, isShort) || slices.ContainsFunc(deployed, isShort) {
		return ""
	}
	var apis []string
	for _, resource := range deployed {
		if _, isShared := slices.BinarySearch(source, resource); !isShared && exactAPI().MatchString(resource) {
			apis = append(apis, exactAPI().FindString(resource))
		}
	}
	if apis = slices.Compact(apis); len(apis) != 1 {
		return ""
	}
	return apis[0]
}

func sortedResources(d *policy.Document) (all []string) {
	for i := 0; d != nil && i < d.Statements(); i++ {
		all = append(all, d.View(i).Resource.Values...)
	}
	slices.Sort(all)
	return all
}
