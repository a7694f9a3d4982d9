package objects

import (
	"encoding/xml"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/posternhq/postern/controlplane/emulator/s3"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

type tag struct{ Key, Value string }

// tagging is the XML document with an object's tags. Terraform tags every object if default_tags is set.
type tagging struct {
	XMLName xml.Name `xml:"Tagging"`
	TagSet  struct{ Tag []tag }
}

func (c *call) getTags() error {
	object, err := c.get()
	if err != nil {
		return err
	}
	// Pairs that cannot be parsed are ignored.
	tags, _ := url.ParseQuery(object.GetHeaders()[s3.TagsHeader])
	var all tagging
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		all.TagSet.Tag = append(all.TagSet.Tag, tag{key, tags.Get(key)})
	}
	return c.answer(all)
}

// putTags replaces or deletes the tags of an object.
func (c *call) putTags() error {
	tags, status := url.Values{}, http.StatusNoContent
	if c.r.Method == http.MethodPut {
		text, err := readDocument(c.r)
		if err != nil {
			return err
		}
		var all tagging
		if err := xml.Unmarshal(text, &all); err != nil {
			return malformed(err)
		}
		for _, one := range all.TagSet.Tag {
			tags.Set(one.Key, one.Value)
		}
		status = http.StatusOK
	}
	_, err := c.get()
	if err == nil {
		_, err = c.s3.PutObject(c.ctx, &s3v1.PutObjectRequest{
			Bucket: c.bucket, Key: c.key, VersionId: c.query.Get("versionId"), Tags: new(tags.Encode()),
		})
	}
	if err == nil {
		c.write(status, nil)
	}
	return err
}
