package objects

import (
	"encoding/xml"
	"net/http"

	"github.com/posternhq/postern/controlplane/emulator/s3"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

func (c *call) deleteObject() error {
	condition, err := c.precondition()
	if err != nil {
		return err
	}
	request := &s3v1.DeleteObjectsRequest{Bucket: c.bucket, Keys: []string{c.key}, VersionIds: []string{c.query.Get("versionId")}}
	if condition != nil {
		request.Preconditions = []*s3v1.Precondition{condition}
	}
	answer, err := c.s3.DeleteObjects(c.ctx, request)
	switch refused := answer.GetRefused(); {
	case err != nil:
		return err
	case len(refused) == 0:
		c.write(http.StatusNoContent, nil)
		return nil
	case refused[0].GetCode() == s3.ErrNoSuchKey.Code:
		return s3.ErrNoSuchKey
	}
	return s3.ErrPrecondition
}

// deletedKey is one key in the response of DeleteObjects. Code and Message are set if it was not deleted.
type deletedKey struct {
	Key       string
	VersionID string `xml:"VersionId,omitempty"`
	Code      string `xml:",omitempty"`
	Message   string `xml:",omitempty"`
}

func (c *call) deleteObjects() error {
	var req struct {
		Quiet  bool
		Object []struct {
			Key, ETag, Size, LastModifiedTime string
			VersionID                         string `xml:"VersionId"`
		}
	}
	text, err := readDocument(c.r)
	if err != nil {
		return err
	}
	if err := xml.Unmarshal(text, &req); err != nil || len(req.Object) > maxKeys {
		return malformed(err)
	}
	all := &s3v1.DeleteObjectsRequest{Bucket: c.bucket}
	var keys []deletedKey
	for _, o := range req.Object {
		if o.Size != "" || o.LastModifiedTime != "" {
			return errDirectoryBucket("on Size or LastModifiedTime")
		}
		all.Keys = append(all.Keys, o.Key)
		all.VersionIds = append(all.VersionIds, o.VersionID)
		all.Preconditions = append(all.Preconditions, matching(o.ETag))
		keys = append(keys, deletedKey{Key: o.Key, VersionID: o.VersionID})
	}
	answer, err := c.s3.DeleteObjects(c.ctx, all)
	if err != nil {
		return err
	}
	for _, refused := range answer.GetRefused() {
		keys[refused.GetIndex()].Code = refused.GetCode()
		keys[refused.GetIndex()].Message = refused.GetMessage()
	}
	var result struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ DeleteResult"`
		Deleted []deletedKey
		Error   []deletedKey
	}
	for _, key := range keys {
		if key.Code != "" {
			result.Error = append(result.Error, key)
		} else if !req.Quiet {
			result.Deleted = append(result.Deleted, key)
		}
	}
	return c.answer(result)
}
