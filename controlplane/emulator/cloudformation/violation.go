package cloudformation

import (
	"fmt"
	"slices"
	"strings"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const maxStackTags = 50

var knownCapabilities = []string{"CAPABILITY_AUTO_EXPAND", "CAPABILITY_NAMED_IAM", "CAPABILITY_IAM"}

// requestViolations returns the reasons why AWS would refuse a request's options, whatever its template contains.
func requestViolations(in asked) []string {
	var all []string
	if len(in.GetTags().GetItems()) > maxStackTags {
		all = append(all, fmt.Sprint("Tags must have length less than or equal to ", maxStackTags))
	}
	if slices.ContainsFunc(in.GetCapabilities(), func(name string) bool { return !slices.Contains(knownCapabilities, name) }) {
		all = append(all, "Capabilities must satisfy enum value set: ["+strings.Join(knownCapabilities, ", ")+"]")
	}
	return all
}

// enforce refuses, in strict mode, a request that breaks rules of AWS which Postern does not need. Otherwise it stores
// the violations in the version, where package leniency finds them.
func (s *Server) enforce(version *statev1.StackVersion, violations []string) error {
	if len(violations) > 0 && s.cfg.Cluster.StaleView().Settings().GetStrict() {
		return invalid("%s", violations[0])
	}
	version.Violations = violations
	return nil
}
