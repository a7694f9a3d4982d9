package service

import (
	"net/url"
	"time"
)

// Letterboxes is a bucket of no account. An object in it is a letterbox: those who have no credentials, but
// a URL, put their answers to a stack there. Its header LetterboxSecret is in the URL, and an answer replaces
// the letterbox. If the key ends with Signals, many answers may come, and go to keys below it.
const (
	Letterboxes      = "cloudformation-custom-resource-response"
	LetterboxPath    = "/" + Letterboxes + "/"
	LetterboxAccount = "000000000000"
	LetterboxSecret  = "Secret"
	Signals          = "/Signals"
)

// CodeBuckets begins the name of the bucket that only seems to have the code of functions: the last part of
// a key is the SHA-256 of an archive.
const CodeBuckets = "awslambda-"

// SignedURL returns a URL for one object in the form of a signed one. It is valid where signatures are
// not checked.
func SignedURL(node string, c Caller, bucket, key string, now time.Time) string {
	day := now.UTC().Format("20060102")
	query := url.Values{
		"X-Amz-Algorithm": {"AWS4-HMAC-SHA256"}, "X-Amz-Credential": {c.Account + "/" + day + "/" + c.Region + "/s3/aws4_request"}, "X-Amz-Date": {day + "T000000Z"},
		"X-Amz-Expires": {"86400"}, "X-Amz-SignedHeaders": {"host"}, "X-Amz-Signature": {"0"},
	}
	return node + "/" + bucket + "/" + url.PathEscape(key) + "?" + query.Encode()
}

// TagsHeader is that of an object's headers which has its tags, as the query of a URL.
const TagsHeader = "X-Amz-Tagging"
