package objects

import (
	"encoding/xml"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/s3"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

func (c *call) copyObject() error {
	from, valid := c.called.CopySource()
	if !valid {
		return apierr.New(apierr.KindInvalid, "InvalidArgument", "Copy Source must mention the source bucket and key: sourcebucket/sourcekey")
	}
	for _, subject := range []string{"metadata", "tagging"} {
		if directive := c.r.Header.Get("X-Amz-" + subject + "-Directive"); directive != "" && directive != "COPY" && directive != "REPLACE" {
			return apierr.New(apierr.KindInvalid, "InvalidArgument", "Unknown %s directive.", subject)
		}
	}
	source, err := c.s3.GetObject(c.ctx, &s3v1.GetObjectRequest{Bucket: from.Bucket, Key: from.Key, VersionId: from.VersionID})
	if err != nil {
		return err
	}
	object := source.GetObject()
	if evaluateRead(c.r.Header, "X-Amz-Copy-Source-", object) != conditionHolds {
		return s3.ErrPrecondition
	}
	if from.Bucket == c.bucket && from.Key == c.key && from.VersionID == "" && !c.changesCopy() {
		return apierr.New(apierr.KindInvalid, "InvalidRequest", "This copy request is illegal because it is trying to copy an object to "+
			"itself without changing the object's metadata, storage class, website redirect location or encryption attributes.")
	}
	condition, err := c.precondition()
	if err != nil {
		return err
	}
	if id := object.GetVersionId(); id != "" {
		c.w.Header().Set("X-Amz-Copy-Source-Version-Id", id)
	}
	object.Headers = c.headersOfCopy(object.GetHeaders())
	if object, err = c.put(object, condition); err != nil {
		return err
	}
	return c.answer(struct {
		XMLName            xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ CopyObjectResult"`
		LastModified, ETag string
	}{LastModified: timestamp(object.GetModifiedMs()), ETag: quoted(object)})
}

// changesCopy reports whether the request gives the copy other attributes than the source has.
func (c *call) changesCopy() bool {
	for name, values := range c.r.Header {
		isDirective := strings.HasSuffix(name, "-Directive") && values[0] == "REPLACE"
		if isDirective || s3.IsUploadOption(name) || name == "X-Amz-Website-Redirect-Location" {
			return true
		}
	}
	return false
}

// headersOfCopy combines the headers of a copy's source with those of the request. Metadata and tags each have their
// own directive, and the checksum belongs to the content.
func (c *call) headersOfCopy(source map[string]string) map[string]string {
	isReplaced := func(name string) bool {
		if s3.IsUploadOption(name) {
			return true
		}
		if name == s3.TagsHeader {
			return c.called.ReplacesTags()
		}
		return !strings.HasPrefix(name, checksumHeader) && c.r.Header.Get("X-Amz-Metadata-Directive") == "REPLACE"
	}
	headers := map[string]string{}
	for name, value := range source {
		if !isReplaced(name) {
			headers[name] = value
		}
	}
	for name, value := range headersOf(c.r) {
		if isReplaced(name) {
			headers[name] = value
		}
	}
	return headers
}
