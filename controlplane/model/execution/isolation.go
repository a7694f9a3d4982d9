package execution

import (
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Isolation explains why AWS would not let a function connect to the internet. It returns "" if the function is in
// no VPC, or if all its subnets have a way out.
func Isolation(v *state.View, account, region string, cfg *lambdav1.VpcConfig) string {
	for _, from := range reach.FunctionInterfaces(v, &statev1.Key{Account: account, Region: region}, cfg) {
		if reason := reach.WayOut(v, from, "", 443).Failure; reason != "" {
			return reason
		}
	}
	return ""
}
