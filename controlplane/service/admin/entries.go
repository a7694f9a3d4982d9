package admin

import (
	"maps"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/aws/issuer"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/aws/organization"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxEntries is the maximum number of entries in a setting such as the function URLs. It keeps the settings
// small, because every edge receives all of them.
const maxEntries = 1000

// setEntries applies the map-valued settings in given to s. These maps tell edges where to reach Lambda
// functions, the token issuers of user pools, and load balancers, and which organizations accounts are in.
func setEntries(s *statev1.Settings, given *adminv1.Settings) (err error) {
	if s.Functions, err = changed("function", s.GetFunctions(), given.GetFunctions(), func(function, to string) error {
		_, err := lambda.ParseEndpoint(function, to)
		return err
	}); err != nil {
		return err
	}
	if s.Issuers, err = changed("issuer", s.GetIssuers(), given.GetIssuers(), func(pool, to string) error {
		_, err := issuer.Parse(pool, to)
		return err
	}); err != nil {
		return err
	}
	if s.Organizations, err = changedOrganizations(s.GetOrganizations(), given.GetOrganizations()); err != nil {
		return err
	}
	s.LoadBalancers, err = changed("load balancer", s.GetLoadBalancers(), given.GetLoadBalancers(), func(balancer, to string) error {
		_, err := loadbalancer.Parse(balancer, to)
		return err
	})
	return err
}

// changedOrganizations is like changed, and also brings the given paths into their normal form.
func changedOrganizations(before, given map[string]string) (map[string]string, error) {
	normal := map[string]string{}
	for account, text := range given {
		path, err := organization.Parse(account, text)
		if err != nil && text != "" {
			return nil, apierr.BadRequest("Invalid organization: %v", err)
		}
		normal[account] = string(path)
	}
	return changed("organization", before, normal, func(string, string) error { return nil })
}

// changed returns the entries in before with the given entries applied. An empty value removes an entry.
func changed(noun string, before, given map[string]string, check func(name, to string) error) (map[string]string, error) {
	if len(given) == 0 {
		return before, nil
	}
	after := maps.Clone(before)
	if after == nil {
		after = map[string]string{}
	}
	for name, to := range given {
		if to == "" {
			delete(after, name)
			continue
		}
		if err := check(name, to); err != nil {
			return nil, apierr.BadRequest("Invalid %s: %v", noun, err)
		}
		after[name] = to
	}
	if len(after) > maxEntries {
		return nil, apierr.BadRequest("Invalid %s: there can be %d, and patterns such as * cover many", noun, maxEntries)
	}
	return after, nil
}
