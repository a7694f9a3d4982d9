package objects

import (
	"cmp"
	"encoding/base64"
	"encoding/xml"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/emulator/s3"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

func timestamp(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

func (c *call) listBuckets() error {
	answer, err := c.s3.ListBuckets(c.ctx, &s3v1.ListBucketsRequest{})
	if err != nil {
		return err
	}
	type bucket struct{ Name, CreationDate, BucketRegion string }
	result := struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListAllMyBucketsResult"`
		Owner   struct{ ID string }
		Buckets []bucket `xml:"Buckets>Bucket"`
	}{}
	result.Owner.ID = account(c.ctx)
	for _, b := range answer.GetBuckets() {
		result.Buckets = append(result.Buckets, bucket{b.GetName(), timestamp(b.GetCreatedMs()), b.GetRegion()})
	}
	return c.answer(result)
}

// checkBucketOptions refuses the headers of CreateBucket that AWS refuses or that Postern does not implement.
func (c *call) checkBucketOptions() error {
	header := c.r.Header
	ownership := header.Get("X-Amz-Object-Ownership")
	// CreateBucket ignores the canned ACLs that concern the owner of an object's bucket.
	acl := header.Get("X-Amz-Acl")
	switch {
	case strings.EqualFold(header.Get("X-Amz-Bucket-Object-Lock-Enabled"), "true"):
		return apierr.Unsupported("Postern does not implement Object Lock")
	case cmp.Or(header.Get("X-Amz-Bucket-Namespace"), "global") != "global":
		return apierr.Unsupported("Postern implements only the global namespace of buckets")
	case !c.called.SetsACL("private") || strings.HasPrefix(acl, "bucket-owner-"):
		return nil
	case ownership == "" || ownership == "BucketOwnerEnforced":
		return apierr.New(apierr.KindInvalid, "InvalidBucketAclWithObjectOwnership",
			"Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting")
	case strings.HasPrefix(acl, "public-") || acl == "authenticated-read":
		return apierr.New(apierr.KindInvalid, "InvalidBucketAclWithBlockPublicAccessError",
			"Bucket cannot have public ACLs set with BlockPublicAccess enabled")
	}
	return nil
}

func (c *call) createBucket() error {
	if err := c.checkBucketOptions(); err != nil {
		return err
	}
	// The body's location is ignored. It can only name the request's own region, which is where the bucket is created.
	tags, err := c.readBucketTags()
	if err != nil {
		return err
	}
	req := &s3v1.CreateBucketRequest{Bucket: c.bucket, Tags: tags, ObjectOwnership: c.r.Header.Get("X-Amz-Object-Ownership")}
	if _, err := c.s3.CreateBucket(c.ctx, req); err != nil {
		return err
	}
	c.w.Header().Set("Location", "/"+c.bucket)
	c.write(http.StatusOK, nil)
	return nil
}

func (c *call) headBucket() error {
	answer, err := c.s3.HeadBucket(c.ctx, &s3v1.HeadBucketRequest{Bucket: c.bucket})
	if err != nil {
		return err
	}
	c.w.Header().Set("X-Amz-Bucket-Region", answer.GetRegion())
	c.write(http.StatusOK, nil)
	return nil
}

func (c *call) deleteBucket() error {
	if _, err := c.s3.DeleteBucket(c.ctx, &s3v1.DeleteBucketRequest{Bucket: c.bucket}); err != nil {
		return err
	}
	c.write(http.StatusNoContent, nil)
	return nil
}

func (c *call) getLocation() error {
	answer, err := c.s3.GetBucketSetting(c.ctx, &s3v1.GetBucketSettingRequest{Bucket: c.bucket, Setting: "BucketLocation"})
	if err != nil {
		return err
	}
	region := answer.GetRegion()
	if region == "us-east-1" {
		region = ""
	}
	return c.answer(struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ LocationConstraint"`
		Region  string   `xml:",chardata"`
	}{Region: region})
}

// maxKeys is the largest number of keys on one page of a listing.
const maxKeys = 1000

type listed struct {
	Key          string
	VersionID    string `xml:"VersionId,omitempty"`
	IsLatest     *bool  `xml:",omitempty"`
	LastModified string
	ETag         string
	Size         int64
	StorageClass string
}

type listedMarker struct {
	Key          string
	VersionID    string `xml:"VersionId"`
	IsLatest     bool
	LastModified string
}

type prefix struct{ Prefix string }

// listResult is the XML response to ListObjects, ListObjectsV2 and ListObjectVersions.
type listResult struct {
	XMLName               xml.Name
	Name                  string
	Prefix                string
	Delimiter             string `xml:",omitempty"`
	EncodingType          string `xml:",omitempty"`
	MaxKeys               int
	KeyCount              int
	IsTruncated           bool
	NextMarker            string `xml:",omitempty"`
	NextContinuationToken string `xml:",omitempty"`
	NextKeyMarker         string `xml:",omitempty"`
	NextVersionIDMarker   string `xml:"NextVersionIdMarker,omitempty"`
	Contents              []listed
	Version               []listed
	DeleteMarker          []listedMarker
	CommonPrefixes        []prefix
}

func (c *call) listObjects() error {
	req := &s3v1.ListObjectsRequest{Bucket: c.bucket, Prefix: c.query.Get("prefix"), Delimiter: c.query.Get("delimiter"), Max: maxKeys}
	if text := c.query.Get("max-keys"); text != "" {
		n, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return apierr.New(apierr.KindInvalid, "InvalidArgument", "Provided max-keys not an integer or within integer range")
		}
		req.Max = int32(min(n, maxKeys))
	}
	token, err := base64.URLEncoding.DecodeString(c.query.Get("continuation-token"))
	if err != nil {
		return apierr.New(apierr.KindInvalid, "InvalidArgument", "The continuation token provided is incorrect")
	}
	req.After = cmp.Or(string(token), c.query.Get("start-after"), c.query.Get("marker"), c.query.Get("key-marker"))
	versions := c.query.Has("versions")
	req.Versions = versions
	req.AfterVersionId = c.query.Get("version-id-marker")
	answer, err := c.s3.ListObjects(c.ctx, req)
	if err != nil {
		return err
	}
	encode := func(s string) string { return s }
	if c.query.Get("encoding-type") == "url" {
		encode = url.QueryEscape
	}
	result := listResult{
		XMLName:      xml.Name{Space: "http://s3.amazonaws.com/doc/2006-03-01/", Local: "ListBucketResult"},
		Name:         c.bucket,
		Prefix:       encode(req.GetPrefix()),
		Delimiter:    encode(req.GetDelimiter()),
		EncodingType: c.query.Get("encoding-type"),
		MaxKeys:      int(req.GetMax()),
		KeyCount:     len(answer.GetEntries()),
		IsTruncated:  answer.GetMore(),
	}
	for _, e := range answer.GetEntries() {
		if e.GetObject() == nil {
			result.CommonPrefixes = append(result.CommonPrefixes, prefix{encode(e.GetName())})
			continue
		}
		one := listed{
			Key:          encode(e.GetName()),
			LastModified: timestamp(e.GetObject().GetModifiedMs()),
			ETag:         quoted(e.GetObject()),
			Size:         e.GetObject().GetSize(),
			StorageClass: "STANDARD",
		}
		switch id := s3.VersionID(e.GetObject()); {
		case e.GetObject().GetIsDeleteMarker():
			result.DeleteMarker = append(result.DeleteMarker, listedMarker{one.Key, id, !e.GetIsSuperseded(), one.LastModified})
		case versions:
			one.VersionID = id
			one.IsLatest = new(!e.GetIsSuperseded())
			result.Version = append(result.Version, one)
		default:
			result.Contents = append(result.Contents, one)
		}
	}
	if answer.GetMore() && len(answer.GetEntries()) > 0 {
		entry := answer.GetEntries()[len(answer.GetEntries())-1]
		last := entry.GetName()
		switch {
		case versions:
			result.NextKeyMarker = encode(last)
			result.NextVersionIDMarker = s3.VersionID(entry.GetObject())
		case c.query.Get("list-type") == "2":
			result.NextContinuationToken = base64.URLEncoding.EncodeToString([]byte(last))
		default:
			result.NextMarker = encode(last)
		}
	}
	if versions {
		result.XMLName.Local = "ListVersionsResult"
	}
	return c.answer(result)
}

func quoted(o *s3v1.Object) string { return `"` + o.GetEtag() + `"` }
