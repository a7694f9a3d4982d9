package apifile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/display/wording"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Outside gives a CloudFormation template, a Terraform file or a plan what its text lacks.
type Outside struct {
	// Values may be nil.
	Values *Values
	// Include reads a file by its path relative to the file that names it. It may be nil.
	Include func(path string) ([]byte, error)
	// Choice names one of several policies in the file, by a logical ID or an address.
	Choice string
	// AllowsOpaque replaces each remaining placeholder with a constant that equals only itself.
	AllowsOpaque bool
	// IsOldSide selects the policy before a plan is applied.
	IsOldSide bool
}

// These errors of Find name the formats that only FindIn evaluates.
var (
	errTemplate = errors.New("this is a CloudFormation template, not a policy: " + fromTemplate)
	errHCL      = errors.New("this is Terraform's HCL, not a policy: " + fromTerraform)
	errPlan     = errors.New("this is a Terraform plan or state, not a policy")
)

// FindIn is like Find, but also evaluates CloudFormation templates, Terraform files and plans. A value from outside the file
// becomes a placeholder. If such a value would decide which text the policy has, the error asks for the value.
func FindIn(text []byte, outside Outside) (Policy, error) {
	found, err := Find(text)
	switch {
	case errors.Is(err, errTemplate):
		found, err = findInTemplate(text, outside)
	case errors.Is(err, errHCL):
		found, err = findInHCL(text, outside)
	case errors.Is(err, errPlan):
		found, err = findInPlan(text, outside)
	}
	if err == nil && found.IsComputed && outside.AllowsOpaque {
		found = withOpaqueConstants(found)
	}
	return found, err
}

// choose returns the name that the user has chosen, or the only name.
func (o Outside) choose(names []string) (string, error) {
	switch {
	case slices.Contains(names, o.Choice):
		return o.Choice, nil
	case len(names) == 1 && o.Choice == "":
		return names[0], nil
	case len(names) == 0:
		return "", errors.New("the file has no policy of a REST API; " + withoutPolicy)
	}
	return "", fmt.Errorf("the file has policies in %s; name one with --select", wording.List(names))
}

func (o Outside) include(path string) (string, error) {
	if o.Include == nil {
		return "", errors.New("the file includes " + path)
	}
	text, err := o.Include(path)
	return string(text), err
}

// noteOnDefaults names the values that an evaluation has assumed, which have the form NAME=VALUE.
func noteOnDefaults(defaults []string) []string {
	if len(defaults) == 0 {
		return nil
	}
	slices.Sort(defaults)
	return []string{"these values have their defaults, unless --var gives them: " + strings.Join(defaults, ", ")}
}

// computed returns a policy that was evaluated. Of the rest of its file, the endpoint type is compared, and every other
// difference is doubted.
func computed(policy, format, endpointType string, rest map[string]string) (Policy, error) {
	found := Policy{Attachment: Attachment{Kind: kindsOfAPIs[endpointType], IsComputed: true}}
	found.describe = func() description {
		return description{
			gaps: gaps{uncompared: rest}, format: format, endpointType: endpointType, content: &statev1.Deployment{}, isOpaque: true,
		}
	}
	if policy == "" {
		return found, ErrNoPolicy
	}
	found.JSON, found.source = []byte(policy), []byte(policy)
	return found, nil
}
