// Package known lists the values for which an edge specializes policies (see policy.Program.Bind). They apply only to
// anonymous requests, and must agree with the condition keys that package edge sets for a request.
package known

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// MaxPlaces is the number of places for which an edge keeps specialized policies of one stage.
const MaxPlaces = 16

// ARNPrefix returns the common prefix of the ARNs of a region's APIs.
func ARNPrefix(region string) string {
	return "arn:" + policy.PartitionOf(region) + ":execute-api:" + region + ":"
}

// InRegion returns the values that all anonymous requests in a region share, such as the action. It omits values that
// depend on an edge's settings, because a change of settings recompiles nothing.
func InRegion(region string) policy.Known {
	k := policy.Known{Action: policy.DefaultAction, Resource: ARNPrefix(region), Anonymous: true}
	k.Set(policy.KeySecureTransport, "true")
	k.Set(policy.KeyRequestedRegion, region)
	// Requests without a signature never have these condition keys.
	for _, key := range []policy.Key{
		policy.KeySourceARN, policy.KeyTokenIssueTime, policy.KeyMultiFactorAuthPresent, policy.KeyMultiFactorAuthAge,
	} {
		k.SetAbsent(key)
	}
	return k
}

// AtStage returns the values that all anonymous requests to a stage share, such as its ARN prefix and account.
func AtStage(api policy.Target, stage string) policy.Known {
	k := InRegion(api.Region)
	k.Resource += api.Account + ":" + api.APIID + "/" + stage + "/"
	k.IsStage = true
	k.Set(policy.KeyResourceAccount, api.Account)
	return k
}

// Place is the VPC endpoint at which requests arrive. The zero value stands for the public listener.
type Place struct {
	Endpoint string
	VPC      string
	// VPCARN is empty if the VPC is unknown.
	VPCARN string
}

// AddTo declares the condition keys that depend on the place. For the public listener, it marks them as absent.
func (p Place) AddTo(k *policy.Known) {
	k.SetAbsent(policy.KeySourceVpcARN)
	if p.VPCARN != "" {
		k.Set(policy.KeySourceVpcARN, p.VPCARN)
	}
	if p.Endpoint == "" {
		k.SetAbsent(policy.KeySourceVpce)
		k.SetAbsent(policy.KeySourceVpc)
		k.SetAbsent(policy.KeyVpcSourceIP)
		return
	}
	k.Set(policy.KeySourceVpce, p.Endpoint)
	k.Set(policy.KeySourceVpc, p.VPC)
}

var networkKeys = []string{"aws:sourceip", "aws:sourcevpc", "aws:sourcevpcarn", "aws:sourcevpce", "aws:vpcsourceip"}

// IsNetworkKey reports whether the place alone decides if a request has a condition key. No caller can add such a key.
func IsNetworkKey(key string) bool { return slices.Contains(networkKeys, strings.ToLower(key)) }
