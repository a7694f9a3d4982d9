package auth

import (
	"strings"

	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
)

// A resource can have several ARNs. Policies must allow the ARN that AWS evaluates for the request. The
// other ARNs are its synonyms. They need no Allow, but a Deny that names a synonym also refuses the
// request.

// synonyms returns the other ARNs of the resource of a request.
func synonyms(r *policy.Request) []string {
	resource := string(r.Resource)
	service, _, _ := strings.Cut(r.Action, ":")
	if of := termsOf(service).synonyms; of != nil {
		return of(r.Action, resource)
	}
	return nil
}

// inOtherPartitions returns the ARNs that a global resource has in the other AWS partitions. A Deny on any
// of them must apply, because a caller can reach the same resource in another partition by signing for one
// of its regions.
func inOtherPartitions(_, arn string) []string {
	var all []string
	for _, id := range partition.IDs() {
		if other := withPartition(arn, id); other != arn {
			all = append(all, other)
		}
	}
	return all
}

// withPartition replaces the partition of an ARN. It returns any other string unchanged.
func withPartition(arn, id string) string {
	parts := strings.SplitN(arn, ":", 3)
	if len(parts) < 3 || parts[0] != "arn" {
		return arn
	}
	return "arn:" + id + ":" + parts[2]
}

// unnamed is a dummy ARN that appears in no policy. deniedSynonym uses it to detect a Deny that matches
// unrelated resources too.
const unnamed = "arn:none:none:::none"

// deniedSynonym looks for an alternative ARN of the request's resource that the caller's policies deny
// explicitly. It returns that ARN, or "" if there is none.
func deniedSynonym(call serviceaccess.Call, r *policy.Request) (string, policy.Outcome) {
	for _, arn := range synonyms(r) {
		o := call.Decide(renamed(r, arn))
		if o.Effect != policy.ExplicitDeny {
			continue
		}
		// Check whether the Deny really names this alternative ARN, by testing a dummy ARN too. A Deny with
		// NotResource or a negated condition matches almost any ARN, including the dummy. Ignore such a
		// Deny, because it did not match the request's own ARN.
		if call.Decide(renamed(r, unnamed)).Effect != policy.ExplicitDeny {
			return arn, o
		}
	}
	return "", policy.Outcome{}
}

// renamed copies a request with the resource arn. If the request attaches a policy, it also moves that policy's
// ARN into the same partition.
func renamed(r *policy.Request, arn string) *policy.Request {
	r = r.Clone()
	r.Resource = []byte(arn)
	if attached := r.Extra["iam:policyarn"]; len(attached) == 1 {
		id, _, _ := strings.Cut(strings.TrimPrefix(arn, "arn:"), ":")
		r.SetContext("iam:PolicyARN", withPartition(attached[0], id))
	}
	return r
}
