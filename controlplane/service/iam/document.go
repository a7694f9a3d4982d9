package iam

import (
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
)

// These are AWS's quotas on the size of policies, in characters excluding white space.
const (
	// The inline limits apply to the total size of all inline policies of a user, role or group.
	maxUserInline  = 2048
	maxRoleInline  = policy.MaxRoleInlinePolicies
	maxGroupInline = 5120
	maxTrustPolicy = 2048
)

func malformedDocument(why string) error {
	return apierr.New(apierr.KindInvalid, "MalformedPolicyDocument", "Syntax errors in policy. %s", why)
}

// checkDocument returns an error if a document is not a valid policy of a user,
// role or group, and otherwise warnings about its unusual parts. The caller has to
// check the returned size in characters, because the quota depends on where the
// policy is stored.
func checkDocument(document string) (size int, warnings []string, err error) {
	doc, err := policy.Parse([]byte(document))
	if err != nil {
		return 0, nil, malformedDocument(err.Error())
	}
	problems, unusual := doc.Validate(policy.IdentityPolicy)
	for _, p := range problems {
		// A problem without a path says that the document exceeds the size limit for managed policies. Skip
		// it, because the caller checks the size against the limit for this kind of policy.
		if p.Path != "" {
			return 0, nil, malformedDocument(p.String())
		}
	}
	return doc.Size(), service.PolicyWarnings(unusual), nil
}

// checkTrust returns an error if a document is not a valid trust policy, or too
// long.
func checkTrust(document string) error {
	doc, err := policy.ParseTrust([]byte(document))
	if err != nil {
		return malformedDocument(err.Error())
	}
	if doc.Size() > maxTrustPolicy {
		return limitExceeded("Cannot exceed quota for ACLSizePerRole: %d", maxTrustPolicy)
	}
	return nil
}

// checkTrusted rejects a trust policy that names a user or role that does not exist in its account.
func checkTrusted(cfg service.Config, v *state.View, account, document string) error {
	if unknown := service.InvalidPrincipals(cfg, v, account, document); len(unknown) > 0 {
		arn, _, _ := strings.Cut(unknown[0], ": ")
		return apierr.New(apierr.KindInvalid, "MalformedPolicyDocument", `Invalid principal in policy: "AWS":"%s"`, arn)
	}
	return nil
}
