package identity

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// BucketVerdict returns the verdict of a bucket's policy on a request by an identity of the given account.
// It returns the zero Verdict if the request is not for a bucket of that account, or if the policy neither
// allows nor denies the request.
//
// A Deny that tests a condition key which Postern does not set, such as s3:x-amz-server-side-encryption,
// would refuse valid requests. Such a Deny therefore cancels only the grants of the bucket's own policy.
func BucketVerdict(v *state.View, account string, r *policy.Request) policy.Verdict {
	parts := strings.SplitN(string(r.Resource), ":", 6)
	if len(parts) < 6 || parts[2] != "s3" {
		return policy.Verdict{}
	}
	name, _, _ := strings.Cut(parts[5], "/")
	bucket := v.Get(state.Key{Type: statev1.Type_TYPE_BUCKET, ID: name}).GetBucket()
	text := bucket.GetSettings()["BucketPolicy"]
	if text == "" || bucket.GetAccount() != account {
		return policy.Verdict{}
	}
	// Evaluate the policy as if the request used TLS. The same client would use TLS on AWS, even if it
	// reaches Postern over plain HTTP.
	overTLS := *r
	overTLS.Set(policy.KeySecureTransport, "true")
	verdict := evaluateBucketPolicy([]byte(text), &overTLS)
	if verdict.Effect == policy.Allow {
		return verdict
	}
	// As on AWS, a policy cannot lock the account's root user out of the policy itself.
	repairs := r.Principal != nil && r.Principal.Type == policy.TypeAccount && strings.HasSuffix(r.Action, "BucketPolicy")
	if verdict.Effect == policy.ExplicitDeny && !repairs {
		if verdict = evaluateBucketPolicy(enforceable([]byte(text)), &overTLS); verdict.Effect == policy.ExplicitDeny {
			return verdict
		}
	}
	return policy.Verdict{}
}

// evaluateBucketPolicy returns the zero Verdict for an invalid policy. Bucket policies are stored without
// validation.
func evaluateBucketPolicy(text []byte, r *policy.Request) policy.Verdict {
	document, err := policy.Parse(text)
	if err != nil {
		return policy.Verdict{}
	}
	program, err := policy.Compile(document)
	if err != nil {
		return policy.Verdict{}
	}
	return program.Verdict(r)
}

// enforceable returns a policy without the statements that test a condition key which Postern does not set.
func enforceable(text []byte) []byte {
	var document struct {
		Version   string `json:",omitempty"`
		Statement json.RawMessage
	}
	if json.Unmarshal(text, &document) != nil {
		return nil
	}
	var statements []json.RawMessage
	if json.Unmarshal(document.Statement, &statements) != nil {
		statements = []json.RawMessage{document.Statement}
	}
	// The statements were decoded from JSON, so they can be encoded.
	document.Statement, _ = json.Marshal(slices.DeleteFunc(statements, testsUnsetKey))
	text, _ = json.Marshal(document)
	return text
}

// bucketKeys lists the prefixes of the condition keys that Postern sets for requests to S3, in lower case.
var bucketKeys = []string{
	"aws:currenttime", "aws:epochtime", "aws:multifactorauth", "aws:principal", "aws:requestedregion",
	"aws:resourceaccount", "aws:securetransport", "aws:userid", "aws:username",
}

func testsUnsetKey(statement json.RawMessage) bool {
	var decoded struct{ Condition map[string]map[string]any }
	if json.Unmarshal(statement, &decoded) != nil {
		return true
	}
	for _, keys := range decoded.Condition {
		for key := range keys {
			if !slices.ContainsFunc(bucketKeys, func(known string) bool { return strings.HasPrefix(strings.ToLower(key), known) }) {
				return true
			}
		}
	}
	return false
}
