package auth

import (
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
)

// A resource can have several ARNs. Policies must allow the one that AWS evaluates for the request. The others are its
// synonyms: they need no Allow, but a Deny that names one of them refuses the request, too.

// synonyms returns the other ARNs of the resource of a request.
func synonyms(r *policy.Request) []string {
	resource := string(r.Resource)
	service, _, _ := strings.Cut(r.Action, ":")
	if of := termsOf(service).synonyms; of != nil {
		return of(r.Action, resource)
	}
	return nil
}

// inOtherPartitions returns the synonyms of a resource that belongs to no region. The caller chooses the partition of
// its ARN by the region of the signature, and reaches the same record in all of them.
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

// unnamed is an ARN that no policy names.
const unnamed = "arn:none:none:::none"

// deniedSynonym returns a synonym of the request's resource that a Deny names, or "" if there is none. It modifies r.
func (c *Caller) deniedSynonym(r *policy.Request) (string, policy.Outcome) {
	for _, arn := range synonyms(r) {
		o := c.outcome(renamed(r, arn))
		if o.Effect != policy.ExplicitDeny {
			continue
		}
		// A Deny with NotResource or a negated condition applies to every ARN that it does not list. It does not
		// name the synonym, and the request's own ARN has passed it.
		if c.outcome(renamed(r, unnamed)).Effect != policy.ExplicitDeny {
			return arn, o
		}
	}
	return "", policy.Outcome{}
}

// renamed gives a request another resource, and moves the ARN of the policy that it attaches into the same partition.
func renamed(r *policy.Request, arn string) *policy.Request {
	r.Resource = []byte(arn)
	if attached := r.Extra["iam:policyarn"]; len(attached) == 1 {
		id, _, _ := strings.Cut(strings.TrimPrefix(arn, "arn:"), ":")
		r.SetContext("iam:PolicyARN", withPartition(attached[0], id))
	}
	return r
}
