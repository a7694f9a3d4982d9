package apigateway

import (
	"maps"
	"slices"

	"github.com/posternhq/postern/dataplane/mapping"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// unreachableServices returns a warning for each AWS service that a deployment's integrations call but
// that no server provides.
func (s *server) unreachableServices(d *statev1.Deployment) []string {
	if s.cfg.CheckService == nil {
		return nil
	}
	var warnings []string
	seen := map[string]bool{"lambda": true}
	for _, r := range d.GetResources() {
		for _, verb := range slices.Sorted(maps.Keys(r.GetResourceMethods())) {
			in := r.GetResourceMethods()[verb].GetMethodIntegration()
			called, _, ok := mapping.ParseServiceURI(in.GetUri())
			if !ok || in.GetType() != integrationAWS || seen[called.Name] {
				continue
			}
			seen[called.Name] = true
			if err := s.cfg.CheckService(called.Name); err != nil {
				warnings = append(warnings, "calls to "+verb+" "+r.GetPath()+" get 500: "+err.Error())
			}
		}
	}
	return warnings
}
