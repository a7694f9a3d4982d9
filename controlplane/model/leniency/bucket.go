package leniency

import (
	"fmt"

	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// BucketCondition is the gap that some Deny statements of a bucket's policy have no effect, even under --strict.
const BucketCondition Kind = "bucket-condition"

func bucketPolicies(v *state.View, account string) []Finding {
	var found []Finding
	for r := range v.All(statev1.Type_TYPE_BUCKET) {
		bucket := r.GetBucket()
		text := bucket.GetSettings()["BucketPolicy"]
		if text == "" || account != "" && bucket.GetAccount() != account {
			continue
		}
		if reason := serviceaccess.UnenforcedDenials(text); reason != "" {
			found = append(found, Finding{
				Kind:    BucketCondition,
				Subject: state.Key{Type: statev1.Type_TYPE_BUCKET, Account: bucket.GetAccount(), Region: bucket.GetRegion(), ID: bucket.GetName()},
				Message: fmt.Sprintf("Postern does not fully enforce the policy of the bucket %s, even with --strict: %s. "+
					"Test the policy on AWS.", bucket.GetName(), reason),
			})
		}
	}
	return found
}
