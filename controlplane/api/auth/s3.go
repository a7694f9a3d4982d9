package auth

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

// bucketPrefix is the prefix of the ARNs of buckets and objects.
const bucketPrefix = "arn:aws:s3:::"

// s3Names maps operations to their policy actions, where the names differ.
var s3Names = map[protoreflect.Name]string{
	"ListBuckets":             "ListAllMyBuckets",
	"HeadBucket":              "ListBucket",
	"ListObjects":             "ListBucket",
	"DeleteObjects":           "DeleteObject",
	"CreateMultipartUpload":   "PutObject",
	"UploadPart":              "PutObject",
	"CompleteMultipartUpload": "PutObject",
	"ListParts":               "ListMultipartUploadParts",
}

// s3Actions returns the IAM actions that an S3 request needs, with the bucket or objects that it names as
// their resources. The ARN of a bucket contains neither region nor account.
func s3Actions(w lookup, name string, method protoreflect.MethodDescriptor, req proto.Message) []action {
	if other := s3Names[method.Name()]; other != "" {
		name = "s3:" + other
	}
	m := req.ProtoReflect()
	bucket := bucketPrefix + text(m, "bucket")
	switch r := req.(type) {
	case *s3v1.ListBucketsRequest:
		return []action{{name, []string{"*"}}}
	case *s3v1.GetBucketSettingRequest:
		name = "s3:Get" + r.GetSetting()
	case *s3v1.PutBucketSettingRequest:
		name = "s3:Put" + r.GetSetting()
		if r.GetSetting() == "BucketPolicy" && r.GetDocument() == "" {
			// The bucket policy is the only setting with a separate action for deletion.
			name = "s3:DeleteBucketPolicy"
		}
	case *s3v1.PutObjectRequest:
		if r.Tags != nil {
			name = "s3:PutObjectTagging"
		}
	case *s3v1.GetObjectRequest:
		name = serviceaccess.ActionForVersion(name, r.GetVersionId())
	case *s3v1.DeleteObjectsRequest:
		return deleteObjectsActions(r)
	}
	if key := text(m, "key"); key != "" {
		bucket += "/" + key
	}
	actions := []action{{name, []string{bucket}}}
	if setsTags(req) {
		actions = append(actions, action{"s3:PutObjectTagging", []string{bucket}})
	}
	if w.setsACL && name == "s3:PutObject" {
		actions = append(actions, action{"s3:PutObjectAcl", []string{bucket}})
	}
	if r, ok := req.(*s3v1.GetObjectRequest); ok && serviceaccess.IsMissingObject(w.View, r.GetBucket(), r.GetKey()) {
		actions = append(actions, action{"s3:ListBucket", []string{bucketPrefix + r.GetBucket()}})
	}
	return actions
}

// deleteObjectsActions returns one action for the keys without a version, and another for the keys with a version.
func deleteObjectsActions(r *s3v1.DeleteObjectsRequest) []action {
	const deleteObject = "s3:DeleteObject"
	bucket := bucketPrefix + r.GetBucket()
	if len(r.GetKeys()) == 0 {
		return []action{{deleteObject, []string{bucket + "/*"}}}
	}
	objects := map[string][]string{}
	for i, key := range r.GetKeys() {
		name := deleteObject
		if i < len(r.GetVersionIds()) {
			name = serviceaccess.ActionForVersion(name, r.GetVersionIds()[i])
		}
		objects[name] = append(objects[name], bucket+"/"+key)
	}
	var actions []action
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		actions = append(actions, action{name, objects[name]})
	}
	return actions
}

// setsTags reports whether a request uploads an object with tags.
func setsTags(req proto.Message) bool {
	const header = "X-Amz-Tagging"
	switch r := req.(type) {
	case *s3v1.PutObjectRequest:
		return r.GetObject().GetHeaders()[header] != ""
	case *s3v1.CreateMultipartUploadRequest:
		return r.GetHeaders()[header] != ""
	}
	return false
}

// refuseContent rejects a client's gRPC request that refers to stored file content by its hash. Only a node
// that has just received the upload may do that. Otherwise a client could copy any account's object or
// function code into its own bucket.
func refuseContent(fullMethod string, req any) error {
	message, ok := req.(proto.Message)
	if !ok || !strings.HasPrefix(fullMethod, "/postern.s3.") {
		return nil
	}
	var refused error
	eachMessage(message.ProtoReflect(), func(m protoreflect.Message) {
		if _, ok := m.Interface().(*s3v1.Object); ok {
			refused = apierr.New(apierr.KindAccessDenied, "", "Objects cannot be written over gRPC: use the HTTP protocol of S3")
		}
	})
	return refused
}
