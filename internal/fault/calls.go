package fault

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
	"github.com/posternhq/postern/internal/aws/awsmodel"
)

// The target of a Calls fault is all, SERVICE or SERVICE:OPERATION. A service has its name in the AWS CLI or in signatures.

// QuotasService is the only service whose rates the effect Quotas applies.
const QuotasService = "apigateway"

// SelectsService reports whether a Calls fault can apply to the service with one of the names.
func (f Fault) SelectsService(names ...string) bool {
	service, _, _ := strings.Cut(f.On[0], ":")
	return service == all || slices.Contains(names, service)
}

// SelectsCall reports whether a Calls fault applies to an operation.
func (f Fault) SelectsCall(service *awsmodel.Service, operation string) bool {
	_, selected, _ := strings.Cut(f.On[0], ":")
	return f.SelectsService(service.ID, service.SigningName) && (selected == "" || selected == operation)
}

// checkCallTarget refuses unknown names, because a test with a misspelt target would pass without having broken anything.
func checkCallTarget(target string) error {
	if target == all {
		return nil
	}
	service, operation, hasOperation := strings.Cut(target, ":")
	var services, operations []string
	for _, s := range awsmodel.All() {
		services = append(services, s.ID, s.SigningName)
		if s.ID == service || s.SigningName == service {
			operations = append(operations, s.Operations()...)
		}
	}
	switch {
	case !slices.Contains(services, service):
		return fmt.Errorf("AWS has no service %q; did you mean %s?", service, nearest(service, services))
	case !hasOperation || slices.Contains(operations, operation):
		return nil
	case len(operations) == 0:
		return fmt.Errorf("the operations of %s are unknown to Postern; name only the service", service)
	}
	return fmt.Errorf("%s has no operation %q; did you mean %[1]s:%[3]s?", service, operation, nearest(operation, operations))
}

// nearest returns the name that is most like a wrong one, which may be spelt as in the AWS CLI.
func nearest(wrong string, names []string) string {
	const longestName = 100
	plain := func(name string) string {
		return strings.ToLower(strings.ReplaceAll(name[:min(len(name), longestName)], "-", ""))
	}
	distance := func(name string) int { return lookalike.EditDistance(plain(wrong), plain(name)) }
	return slices.MinFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(distance(a), distance(b)), cmp.Compare(a, b)) })
}
