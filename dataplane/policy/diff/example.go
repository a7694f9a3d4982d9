package diff

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// The search finds the shortest example request, such as the action "iam:x" on the resource "arn:x:x:::".
// This file makes such an example readable, by substituting an action and a resource that appear in the
// policies.

const (
	exampleRegion = "us-east-1"
	exampleAction = "s3:GetObject"
	exampleRole   = "arn:aws:iam::" + exampleAccount + ":role/example"
	// maxExampleTries limits how many combinations of action and resource are evaluated to make one example
	// request readable.
	maxExampleTries = 20_000
)

// examples holds realistic actions and resources for example requests. They are derived from the patterns
// in the two policies.
type examples struct {
	actions []string
	// resources maps a service name to example ARNs of that service.
	resources map[string][]string
}

func examplesOf(docs ...*policy.Document) examples {
	e := examples{resources: map[string][]string{}}
	var fromWildcards []string
	for _, d := range docs {
		if d == nil {
			continue
		}
		for i := range d.Statements() {
			s := d.View(i)
			for _, action := range s.Action.Values {
				switch {
				case !isOtherAction(action) || strings.HasPrefix(action, "*"):
				case strings.ContainsAny(action, "*?"):
					fromWildcards = append(fromWildcards, fillWildcards(action, "Example"))
				default:
					e.actions = append(e.actions, action)
				}
			}
			for _, pattern := range s.Resource.Values {
				if arn, ok := exampleARN(pattern); ok {
					service := serviceOfResource(arn)
					e.resources[service] = append(e.resources[service], arn)
				}
			}
		}
	}
	e.actions = append(e.actions, fromWildcards...)
	return e
}

func fillWildcards(pattern, word string) string {
	return strings.NewReplacer("*", word, "?", "x").Replace(pattern)
}

// exampleARN returns an example of an ARN that matches pattern. The pattern must have all six ARN parts and
// no policy variables.
func exampleARN(pattern string) (arn string, ok bool) {
	parts := strings.SplitN(pattern, ":", 6)
	if len(parts) < 6 || strings.Contains(pattern, "${") {
		return "", false
	}
	for i, word := range []string{"arn", "aws", "s3", exampleRegion, exampleAccount, "example"} {
		parts[i] = fillWildcards(parts[i], word)
	}
	return strings.Join(parts, ":"), true
}

// resourcesFor returns the resources to try with an action: first those that the policies name for
// the action's service, then an invented one.
func (e examples) resourcesFor(action string) []string {
	service := serviceOfAction(action)
	region, account := exampleRegion, exampleAccount
	switch service {
	case "s3":
		region, account = "", ""
	case "iam":
		region = ""
	}
	invented := strings.Join([]string{"arn", "aws", service, region, account, "example"}, ":")
	return append(slices.Clip(e.resources[service]), invented)
}

// otherService makes an example request for a service other than execute-api easier to read. It replaces
// the action and the resource with realistic ones, preferably of the same service, provided that the two
// policies still decide the request differently.
func (s *shortening) otherService(q *policy.Query, e examples) {
	tries := 0
	try := func(action, resource string) bool {
		tries++
		if tries > maxExampleTries || !s.given.admits(action, resource) {
			return false
		}
		other := *q
		other.Action = action
		other.Resource = resource
		if !s.shows(&other) {
			return false
		}
		*q = other
		return true
	}
	actions := append(slices.Clip(e.actions), exampleAction, "sts:AssumeRole")
	if service := serviceOfResource(q.Resource); len(e.resources[service]) > 0 && service != apiService {
		actions = append(actions, service+":Example")
	}
	if !isAPIAction(q.Action) {
		actions = append(actions, q.Action)
	}
	for _, action := range actions {
		if slices.ContainsFunc(e.resourcesFor(action), func(resource string) bool { return try(action, resource) }) {
			return
		}
	}
	tries = 0
	for _, action := range actions {
		if try(action, q.Resource) {
			return
		}
	}
}
