package objects

import (
	"net/http"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

// readCondition is the result of the conditions of a request that reads an object.
type readCondition int

const (
	conditionHolds readCondition = iota
	// notModified means that If-None-Match or If-Modified-Since does not hold.
	notModified
	// conditionFails means that If-Match or If-Unmodified-Since does not hold.
	conditionFails
)

// readConditions lists the headers that make a read conditional.
var readConditions = []string{"If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since"}

// evaluateRead evaluates the conditional headers whose names begin with prefix, in the order of RFC 9110,
// section 13.2.2. net/http cannot do this, because S3 also accepts ETags without quotation marks.
func evaluateRead(header http.Header, prefix string, object *s3v1.Object) readCondition {
	modified := time.UnixMilli(object.GetModifiedMs()).Truncate(time.Second)
	if list := header.Get(prefix + "If-Match"); list != "" {
		if !listsETag(list, object) {
			return conditionFails
		}
	} else if since, err := http.ParseTime(header.Get(prefix + "If-Unmodified-Since")); err == nil && modified.After(since) {
		return conditionFails
	}
	if list := header.Get(prefix + "If-None-Match"); list != "" {
		if listsETag(list, object) {
			return notModified
		}
	} else if since, err := http.ParseTime(header.Get(prefix + "If-Modified-Since")); err == nil && !modified.After(since) {
		return notModified
	}
	return conditionHolds
}

func listsETag(list string, object *s3v1.Object) bool {
	for etag := range strings.SplitSeq(list, ",") {
		if etag = bareETag(etag); etag == "*" || etag == object.GetEtag() {
			return true
		}
	}
	return false
}

func bareETag(etag string) string {
	return strings.Trim(strings.TrimPrefix(strings.TrimSpace(etag), "W/"), `"`)
}

// precondition returns the condition of a request that writes or deletes an object, or nil if it has none.
func (c *call) precondition() (*s3v1.Precondition, error) {
	header := c.r.Header
	for _, name := range []string{"X-Amz-If-Match-Size", "X-Amz-If-Match-Last-Modified-Time", "X-Amz-If-Match-Initiated-Time"} {
		if header.Get(name) != "" {
			return nil, errDirectoryBucket(name)
		}
	}
	match := header.Get("If-Match")
	noneMatch := header.Get("If-None-Match")
	switch {
	case noneMatch != "" && (noneMatch != "*" || match != "" || c.r.Method == http.MethodDelete):
		return nil, apierr.Unsupported("A header you provided implies functionality that is not implemented: " +
			"a write accepts either If-Match, or If-None-Match with the value *")
	case noneMatch != "":
		return &s3v1.Precondition{Absent: true}, nil
	case match != "":
		return matching(match), nil
	}
	return nil, nil
}

// matching returns the precondition that an object has an ETag.
func matching(etag string) *s3v1.Precondition {
	if bareETag(etag) == "" {
		// Keep an empty pair of quotation marks, which matches no object. An empty string would match all.
		return &s3v1.Precondition{Etag: etag}
	}
	return &s3v1.Precondition{Etag: bareETag(etag)}
}

func errDirectoryBucket(condition string) error {
	return apierr.Unsupported("The condition %s applies only to directory buckets, which Postern does not have", condition)
}
