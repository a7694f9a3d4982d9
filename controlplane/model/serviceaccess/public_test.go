package serviceaccess

import (
	"fmt"
	"strings"
	"testing"

	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

func TestIsPublic(t *testing.T) {
	const format = `{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::a/*"%s}}`
	for condition, want := range map[string]bool{
		``: true,
		`, "Condition": {"StringEquals": {"aws:UserAgent": "mine"}}`:                           true,
		`, "Condition": {"StringNotEquals": {"aws:SourceVpce": "vpce-1"}}`:                     true,
		`, "Condition": {"ForAllValues:StringEquals": {"aws:SourceVpce": "vpce-1"}}`:           true,
		`, "Condition": {"IpAddress": {"aws:SourceIp": "203.0.0.0/16"}}`:                       false,
		`, "Condition": {"IpAddress": {"aws:SourceIp": "2001::/16"}}`:                          true,
		`, "Condition": {"IpAddress": {"aws:SourceIp": "2001:db8::/32"}}`:                      false,
		`, "Condition": {"ArnLike": {"aws:SourceArn": "arn:aws:s3:::*"}}`:                      true,
		`, "Condition": {"StringLike": {"aws:userid": "AROA1:*"}}`:                             false,
		`, "Condition": {"ArnLike": {"aws:SourceArn": "arn:aws:s3:::a*"}}`:                     true,
		`, "Condition": {"StringLike": {"aws:SourceArn": "arn:a*"}}`:                           true,
		`, "Condition": {"StringEquals": {"aws:SourceVpce": "vpce-1"}}`:                        false,
		`, "Condition": {"StringEqualsIfExists": {"aws:SourceVpce": "vpce-1"}}`:                true,
		`, "Condition": {"Null": {"aws:SourceVpce": "true"}}`:                                  true,
		`, "Condition": {"StringLike": {"aws:SourceVpc": "vpc-*"}}`:                            true,
		`, "Condition": {"IpAddress": {"aws:SourceIp": "0.0.0.0/0"}}`:                          true,
		`, "Condition": {"ArnLike": {"aws:PrincipalArn": "arn:aws:iam::123456789012:role/*"}}`: false,
	} {
		if got := IsPublic(fmt.Sprintf(format, condition)); got != want {
			t.Errorf("%s: got public: %t, want %t", condition, got, want)
		}
	}
}

func TestWhichBucketIgnoresItsPolicy(t *testing.T) {
	const public = `{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "*"}}`
	const named = `{"AWS": "123456789012"}`
	for _, c := range []struct {
		policy, block string
		want          bool
	}{
		{public, "", true},
		{public, "<RestrictPublicBuckets>true</RestrictPublicBuckets>", true},
		{public, "<RestrictPublicBuckets>false</RestrictPublicBuckets>", false},
		{strings.Replace(public, "Allow", "Deny", 1), "", false},
		{strings.Replace(public, `"*"`, named, 1), "", false},
		{strings.Replace(public, `"Principal": "*"`, `"NotPrincipal": `+named, 1), "", true},
		{strings.Replace(public, `"Principal": "*",`, "", 1), "", false},
		{"", "", false},
	} {
		bucket := &s3v1.Bucket{Settings: map[string]string{"BucketPolicy": c.policy}}
		if c.block != "" {
			bucket.Settings["BucketPublicAccessBlock"] = c.block
		}
		if got := IgnoresPublicPolicy(bucket); got != c.want {
			t.Errorf("%s with the block %q: got %t", c.policy, c.block, got)
		}
	}
}
