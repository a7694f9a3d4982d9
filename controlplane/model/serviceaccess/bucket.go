package serviceaccess

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These lists hold prefixes of condition keys, in lower case.
var (
	// callerKeys describe the caller and the time.
	callerKeys = []string{
		"aws:currenttime", "aws:epochtime", "aws:multifactorauth", "aws:principal", "aws:requestedregion",
		"aws:resourceaccount", "aws:securetransport", "aws:userid", "aws:username",
	}
	// originKeys describe where a request comes from. Some of them are rightly absent from every request.
	originKeys = []string{
		"aws:source", "aws:vpcsourceip", "aws:resourceorgid", "aws:tokenissuetime", "aws:viaawsservice", "aws:calledvia",
		"lambda:sourcefunctionarn", "s3:dataaccesspoint", "s3:resourceaccount",
	}
	// httpKeys are the keys that S3Request.Describe sets.
	httpKeys = []string{
		"aws:referer", "aws:useragent", authType, "s3:delimiter", "s3:if-", "s3:max-keys", "s3:prefix",
		"s3:requestobjecttag", "s3:signatureversion", "s3:tlsversion", "s3:versionid", "s3:x-amz-",
	}
)

// authType is a key that S3Request.Describe sets for every request that it describes.
const authType = "s3:authtype"

// Describe sets the condition keys that S3 derives from an HTTP request. It sets none for a request that continues a
// multipart upload, because the headers that count are those of the upload's first request.
func (r *S3Request) Describe(asked *policy.Request) {
	if r.query.Has("uploadId") {
		return
	}
	for _, deletion := range r.Deletions {
		if strings.HasSuffix(string(asked.Resource), ":::"+r.Bucket+"/"+deletion.Key) {
			r.Only(deletion).Describe(asked)
			return
		}
	}
	keys := map[string]string{
		authType:              "REST-HEADER",
		"s3:signatureversion": "AWS4-HMAC-SHA256",
		"s3:tlsversion":       "1.3",
		"s3:versionid":        r.VersionID,
		"aws:referer":         r.Header.Get("Referer"),
		"aws:useragent":       r.Header.Get("User-Agent"),
	}
	if r.Operation == "PostObject" {
		keys[authType] = "POST"
	}
	for name, values := range r.query {
		switch name = strings.ToLower(name); name {
		case "prefix", "delimiter", "max-keys":
			// These keys exist even if their value is empty.
			asked.SetContext("s3:"+name, values[0])
		case "x-amz-signature":
			keys[authType] = "REST-QUERY-STRING"
		case "signature":
			keys[authType] = "REST-QUERY-STRING"
			keys["s3:signatureversion"] = "AWS"
		}
	}
	for _, name := range conditionHeaders {
		keys["s3:"+name] = r.Header.Get(name)
	}
	for key, value := range keys {
		if value != "" {
			asked.SetContext(key, value)
		}
	}
	r.describeTags(asked)
}

func (r *S3Request) describeTags(asked *policy.Request) {
	valuePrefix := "s3:RequestObjectTag/"
	namesKey := "s3:RequestObjectTagKeys"
	if r.Key == "" {
		valuePrefix = "aws:RequestTag/"
		namesKey = "aws:TagKeys"
	}
	tags := r.tags()
	for name, values := range tags {
		asked.SetContext(valuePrefix+name, values...)
	}
	if len(tags) > 0 {
		asked.SetContext(namesKey, slices.Sorted(maps.Keys(tags))...)
	}
}

// conditionHeaders lists the headers that have a condition key of the same name.
var conditionHeaders = strings.Fields(`
	if-match if-none-match x-amz-acl x-amz-content-sha256 x-amz-copy-source x-amz-grant-full-control x-amz-grant-read
	x-amz-grant-read-acp x-amz-grant-write x-amz-grant-write-acp x-amz-metadata-directive x-amz-object-ownership
	x-amz-server-side-encryption x-amz-server-side-encryption-aws-kms-key-id
	x-amz-server-side-encryption-customer-algorithm x-amz-storage-class x-amz-website-redirect-location`)

// describeBucketOwner sets the condition keys for the owner of the bucket that a request to S3 names. A bucket that Postern
// does not store belongs to the account fallback.
func describeBucketOwner(v *state.View, fallback string, r *policy.Request) {
	if !strings.HasPrefix(r.Action, "s3:") {
		return
	}
	if owner := cmp.Or(BucketOf(v, string(r.Resource)).GetAccount(), fallback); owner != "" {
		r.Set(policy.KeyResourceAccount, owner)
		r.SetContext("s3:ResourceAccount", owner)
	}
}

// SetsS3Key reports whether Postern sets a condition key for the requests to S3 that have the key on AWS.
func SetsS3Key(key string) bool { return isKnown(key, slices.Concat(callerKeys, originKeys, httpKeys)) }

func isKnown(key string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(strings.ToLower(key), prefix) })
}

// bucketVerdict returns the verdict of a bucket's policy. It returns the zero Verdict if the bucket is not in the
// caller's account, or if the policy neither allows nor denies the request.
//
// A Deny that tests a condition key which Postern does not set would refuse valid requests. Such a Deny therefore
// cancels only the grants of the bucket's own policy.
func (c Call) bucketVerdict(name string, r *policy.Request) policy.Verdict {
	bucket := c.View.Get(state.Key{Type: statev1.Type_TYPE_BUCKET, ID: name}).GetBucket()
	text := []byte(bucket.GetSettings()["BucketPolicy"])
	if len(text) == 0 || bucket.GetAccount() != c.Caller.Account {
		return policy.Verdict{}
	}
	// Evaluate the policy as if the request used TLS. The same client would use TLS on AWS, even if it
	// reaches Postern over plain HTTP.
	r = r.Clone()
	r.Set(policy.KeySecureTransport, "true")
	verdict := evaluate(text, r)
	if verdict.Effect == policy.Allow {
		return verdict
	}
	// As on AWS, a policy cannot lock the account's root user out of the policy itself.
	repairs := c.Held.Root && strings.HasSuffix(r.Action, "BucketPolicy")
	if verdict.Effect == policy.ExplicitDeny && !repairs {
		text, _ = enforceable(text, c.knownKeys(r))
		if verdict = evaluate(text, r); verdict.Effect == policy.ExplicitDeny {
			return verdict
		}
	}
	return policy.Verdict{}
}

// knownKeys returns the prefixes of the condition keys on which a bucket's Deny can rely for a request.
func (c Call) knownKeys(r *policy.Request) []string {
	switch {
	case c.Lenient:
		return callerKeys
	case r.Extra[authType] == nil:
		return slices.Concat(callerKeys, originKeys)
	}
	return slices.Concat(callerKeys, originKeys, httpKeys)
}

// CheckBucketPolicy returns an error if a bucket's policy has an element, an effect or a condition operator that AWS does
// not know. Such a policy would deny nothing. UnenforcedDenials reports the other policies that Postern cannot read,
// because AWS may accept them.
func CheckBucketPolicy(text string) error {
	_, err := policy.Parse([]byte(text))
	if refusal, ok := errors.AsType[*policy.Error](err); ok && refusal.Class == policy.Misspelling {
		return err
	}
	return nil
}

// UnenforcedDenials explains why some Deny statements of a bucket's policy have no effect even in strict mode. It
// returns "" if all of them are enforced.
func UnenforcedDenials(text string) string {
	if _, err := policy.Parse([]byte(text)); err != nil {
		return err.Error()
	}
	if _, unknown := enforceable([]byte(text), slices.Concat(callerKeys, originKeys, httpKeys)); len(unknown) > 0 {
		return "a Deny tests " + strings.Join(unknown, ", ") + ", which Postern does not set"
	}
	return ""
}

// enforceable returns a policy without the Deny statements that test an unknown condition key. It also returns
// those keys.
func enforceable(text []byte, known []string) (rest []byte, unknown []string) {
	var document struct {
		Version   string `json:",omitempty"`
		Statement json.RawMessage
	}
	if json.Unmarshal(text, &document) != nil {
		return nil, nil
	}
	var statements []json.RawMessage
	if json.Unmarshal(document.Statement, &statements) != nil {
		statements = []json.RawMessage{document.Statement}
	}
	statements = slices.DeleteFunc(statements, func(statement json.RawMessage) bool {
		keys := unknownKeys(statement, known)
		unknown = append(unknown, keys...)
		return len(keys) > 0
	})
	// The statements were decoded from JSON, so they can be encoded.
	document.Statement, _ = json.Marshal(statements)
	rest, _ = json.Marshal(document)
	slices.Sort(unknown)
	return rest, slices.Compact(unknown)
}

func unknownKeys(statement json.RawMessage, known []string) (unknown []string) {
	var decoded struct {
		Effect    string
		Condition map[string]map[string]any
	}
	if json.Unmarshal(statement, &decoded) != nil || decoded.Effect != "Deny" {
		return nil
	}
	for _, keys := range decoded.Condition {
		for key := range keys {
			if !isKnown(key, known) {
				unknown = append(unknown, key)
			}
		}
	}
	return unknown
}
