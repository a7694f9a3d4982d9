package validity

import (
	"path"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// logBucket requires a bucket to which a load balancer can write one of its logs.
func (c *checker) logBucket(b *elbv2v1.LoadBalancer, log, name, prefix string) {
	c.require(!strings.Contains(prefix, "AWSLogs") && strings.Trim(prefix, "/") == prefix,
		"%s.s3.prefix cannot contain AWSLogs, or begin or end with a slash", log)
	bucket := c.view.Get(state.Key{Type: statev1.Type_TYPE_BUCKET, ID: name}).GetBucket()
	c.require(bucket != nil, "%s.s3.bucket names the bucket '%s', which does not exist. Create the bucket first", log, name)
	if bucket == nil {
		return
	}
	c.require(bucket.GetRegion() == c.key.Region, "the bucket %s must be in %s", name, c.key.Region)

	directory := partition.Of(c.key.Region).ARN("s3", "", "", path.Join(name, prefix, "AWSLogs", c.key.Account))
	writer := "logdelivery.elasticloadbalancing.amazonaws.com"
	source := b.GetLoadBalancerArn()
	text := bucket.GetSettings()["BucketPolicy"]
	var principals []string
	if b.GetType() == balancing.Network {
		writer = "delivery.logs.amazonaws.com"
		source = partition.ARN("logs", c.key.Region, c.key.Account, "*")
	} else {
		principals = c.otherAccounts(text)
	}
	r := &policy.Request{Action: "s3:PutObject", Resource: []byte(directory + "/ELBAccessLogTestFile")}
	r.Set(policy.KeySecureTransport, "true")
	r.Set(policy.KeySourceARN, source)
	r.SetContext("aws:SourceAccount", c.key.Account)
	r.SetContext("s3:x-amz-acl", "bucket-owner-full-control")
	c.require(allowsAny(text, r, append(principals, "Service:"+writer)),
		"Access Denied for bucket: %s. Its policy must allow %s to call s3:PutObject on %s/*", name, writer, directory)
}

var accountID = pattern.Lazy(`\b\d{12}\b`)

// otherAccounts returns the root users of the other accounts in a policy. Older policies name the account of Elastic
// Load Balancing in their region. Postern has no list of these accounts, so any other account can be the right one.
func (c *checker) otherAccounts(text string) []string {
	var all []string
	for _, id := range accountID().FindAllString(text, -1) {
		if id != c.key.Account {
			all = append(all, partition.Of(c.key.Region).ARN("iam", "", id, "root"))
		}
	}
	return all
}

// allowsAny reports whether a policy allows the request for one of the principals.
func allowsAny(text string, r *policy.Request, principals []string) bool {
	document, err := policy.Parse([]byte(text))
	if err != nil {
		return false
	}
	program, err := policy.Compile(document)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(principals, func(name string) bool {
		r.Principal, err = policy.ParsePrincipal(name)
		return err == nil && program.Verdict(r).Effect == policy.Allow
	})
}
