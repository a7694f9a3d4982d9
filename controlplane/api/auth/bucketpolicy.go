package auth

import (
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// bucketGrant returns the verdict of a bucket's policy if that policy allows the request, and the zero
// Verdict otherwise. CDK grants its custom resources access to a bucket in this way.
//
// A Deny in the bucket's policy cancels only that policy's grants, not those of the caller's own policies.
// Such a Deny usually tests S3 condition keys that Postern does not set, so enforcing it fully would refuse
// valid uploads.
func (c *Caller) bucketGrant(r *policy.Request) policy.Verdict {
	path, isS3 := strings.CutPrefix(withPartition(string(r.Resource), "aws"), bucketPrefix)
	if !isS3 {
		return policy.Verdict{}
	}
	name, _, _ := strings.Cut(path, "/")
	bucket := c.view.Get(state.Key{Type: statev1.Type_TYPE_BUCKET, ID: name}).GetBucket()
	text := bucket.GetSettings()["BucketPolicy"]
	if text == "" || bucket.GetAccount() != c.Account {
		return policy.Verdict{}
	}
	// Bucket policies are stored without validation. An invalid one grants nothing.
	doc, err := policy.Parse([]byte(text))
	if err != nil {
		return policy.Verdict{}
	}
	program, err := policy.Compile(doc)
	if err != nil {
		return policy.Verdict{}
	}
	// Evaluate the bucket policy as if the request used TLS. The same client would use TLS on AWS, even if
	// it reaches Postern over plain HTTP.
	overTLS := *r
	overTLS.Set(policy.KeySecureTransport, "true")
	if verdict := program.Verdict(&overTLS); verdict.Effect == policy.Allow {
		return verdict
	}
	return policy.Verdict{}
}
