package serviceaccess

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

// BlocksPublicPolicy reports whether a bucket refuses a new public policy. A new bucket does.
func BlocksPublicPolicy(b *s3v1.Bucket) bool { return hasBlock(b, "BlockPublicPolicy") }

// IgnoresPublicPolicy reports whether a bucket has a public policy that admits no anonymous caller.
func IgnoresPublicPolicy(b *s3v1.Bucket) bool {
	return hasBlock(b, "RestrictPublicBuckets") && IsPublic(b.GetSettings()["BucketPolicy"])
}

// hasBlock reports whether a switch of a bucket's public access block is on.
func hasBlock(b *s3v1.Bucket, name string) bool {
	document, isSet := b.GetSettings()["BucketPublicAccessBlock"]
	return !isSet || strings.Contains(strings.ToLower(document), strings.ToLower("<"+name+">true"))
}

// narrowingKeys lists the condition keys with which S3 does not regard a statement for everyone as public.
var narrowingKeys = []string{
	"aws:principalaccount", "aws:principalarn", "aws:principalorgid", "aws:sourceaccount", "aws:sourcearn", "aws:sourceip",
	"aws:sourceowner", "aws:sourcevpc", "aws:sourcevpce", "aws:userid", "s3:dataaccesspointaccount", "s3:dataaccesspointarn",
}

// narrows reports whether a condition limits a statement to fixed values, as S3 requires of a policy that is not public.
func narrows(c policy.ConditionView) bool {
	admitsAbsentKey := c.Negated || c.IfExists || c.ForAll || c.Operator == "Null"
	return slices.Contains(narrowingKeys, c.Key) && !admitsAbsentKey && !slices.ContainsFunc(c.Values, isOpenValue)
}

// isOpenValue reports whether a condition's value stands for callers that the policy's author cannot know.
func isOpenValue(value string) bool {
	if prefix, err := netip.ParsePrefix(value); err == nil {
		return prefix.Bits() < 8 || prefix.Addr().Is6() && prefix.Bits() < 32
	}
	// An ARN with a fixed account is narrow enough, and so are the sessions of one role.
	if parts := strings.Split(value, ":"); parts[0] == "arn" && len(parts) > 5 && parts[4] != "" {
		value = parts[4]
	} else if len(parts) == 2 {
		value = strings.TrimSuffix(value, ":*")
	}
	return strings.ContainsAny(value, "*?$")
}

// IsPublic reports whether S3 regards a bucket's policy as public.
func IsPublic(bucketPolicy string) bool {
	document, err := policy.ParseGeneral([]byte(bucketPolicy))
	if err != nil {
		// Either there is no policy, or the gap bucket-condition reports the error.
		return false
	}
	for i := range document.Statements() {
		s := document.View(i)
		everyone := s.Principal != nil && (s.Principal.Anyone || s.Principal.Negated)
		if s.Effect == policy.Allow && everyone && !slices.ContainsFunc(s.Conditions, narrows) {
			return true
		}
	}
	return false
}
