package checktarget

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/internal/aws/servicehost"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// PrimaryWarnings warns about a primary record that lacks the health check that it needs to fail over.
func PrimaryWarnings(set *statev1.ResourceRecordSet) []string {
	if set.GetRouting().GetFailover() != "PRIMARY" || set.GetHealthCheckId() != "" {
		return nil
	}
	subject := fmt.Sprintf("The primary record %q of %s", set.GetRouting().GetSetIdentifier(), strings.TrimSuffix(set.GetName(), "."))
	target := strings.TrimSuffix(set.GetAlias().GetDnsName(), ".")
	switch {
	case !set.GetAlias().GetEvaluateTargetHealth():
		return []string{subject + " never fails over. Give it a HealthCheckId, or set EvaluateTargetHealth."}
	case servicehost.IsAWS(target) && (strings.Contains(target, ".execute-api.") || strings.Contains(target, ".vpce.")):
		return []string{subject + " relies only on EvaluateTargetHealth. For a VPC endpoint or an API, that detects " +
			"an outage of AWS's service, but not a failing backend or a wrong policy. Give the record a HealthCheckId."}
	}
	return nil
}
