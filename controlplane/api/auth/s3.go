package auth

import (
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/dataplane/policy"
	s3v1 "github.com/posternhq/postern/proto/postern/s3/v1"
)

// bucketPrefix is the prefix of the ARNs of buckets and objects.
const bucketPrefix = serviceaccess.S3ARNPrefix

// s3Actions returns the IAM actions of the S3 operation that the client called.
func s3Actions(w lookup, _ string, method protoreflect.MethodDescriptor, req proto.Message) []action {
	called := w.s3
	if called == nil {
		called = s3RequestOf(string(method.Name()), req)
	}
	var actions []action
	for _, needed := range called.Permissions(w.View) {
		i := slices.IndexFunc(actions, func(a action) bool { return a.Name == needed.Action })
		if i < 0 {
			i = len(actions)
			actions = append(actions, action{Name: needed.Action})
		}
		actions[i].Resources = append(actions[i].Resources, needed.Resource)
	}
	return actions
}

func describeS3(w lookup, r *policy.Request, req proto.Message) {
	onlyTags(w, r, req)
	if w.s3 != nil {
		w.s3.Describe(r)
	}
}

// s3RequestOf returns the S3 operation that has the same effect as a call of a gRPC method.
func s3RequestOf(method string, req proto.Message) *serviceaccess.S3Request {
	m := req.ProtoReflect()
	called := &serviceaccess.S3Request{
		Operation: method,
		S3Object:  serviceaccess.S3Object{Bucket: text(m, "bucket"), Key: text(m, "key"), VersionID: text(m, "version_id")},
		Header:    http.Header{},
	}
	if conditional, ok := req.(interface{ GetPrecondition() *s3v1.Precondition }); ok {
		called.Header.Set("If-Match", conditional.GetPrecondition().GetEtag())
	}
	var stored map[string]string
	switch r := req.(type) {
	case *s3v1.GetBucketSettingRequest:
		called.Operation = serviceaccess.SettingOperation("Get", r.GetSetting())
	case *s3v1.PutBucketSettingRequest:
		called.Operation = serviceaccess.SettingOperation("Put", r.GetSetting())
		if r.GetDocument() == "" {
			called.Operation = serviceaccess.SettingOperation("Delete", r.GetSetting())
		}
	case *s3v1.PutObjectRequest:
		stored = r.GetObject().GetHeaders()
		if r.Tags != nil {
			called.Operation = "PutObjectTagging"
		}
	case *s3v1.CreateMultipartUploadRequest:
		stored = r.GetHeaders()
	case *s3v1.ListObjectsRequest:
		if r.GetVersions() {
			called.Operation = "ListObjectVersions"
		}
	case *s3v1.DeleteObjectsRequest:
		called.Deletions = deletionsOf(r)
	}
	for name, value := range stored {
		called.AddField(name, value)
	}
	return called
}

func deletionsOf(r *s3v1.DeleteObjectsRequest) []serviceaccess.S3Deletion {
	deletions := make([]serviceaccess.S3Deletion, len(r.GetKeys()))
	for i, key := range r.GetKeys() {
		deletions[i].Key = key
		if i < len(r.GetVersionIds()) {
			deletions[i].VersionID = r.GetVersionIds()[i]
		}
		if i < len(r.GetPreconditions()) {
			deletions[i].ETag = r.GetPreconditions()[i].GetEtag()
		}
	}
	return deletions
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
