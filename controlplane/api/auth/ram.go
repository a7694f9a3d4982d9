package auth

import (
	"cmp"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	ramv1 "github.com/posternhq/postern/proto/postern/ram/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ramActions returns the IAM action that a request to RAM needs. Its resource is the share or the invitation that
// the request names, or "*".
func ramActions(_ lookup, name string, _ protoreflect.MethodDescriptor, req proto.Message) []action {
	m := req.ProtoReflect()
	resource := cmp.Or(text(m, "resource_share_arn"), text(m, "resource_share_invitation_arn"))
	switch req.(type) {
	case *ramv1.TagResourceRequest, *ramv1.UntagResourceRequest:
		resource = cmp.Or(resource, text(m, "resource_arn"))
	}
	return []action{{name, []string{cmp.Or(resource, "*")}}}
}

// describeShare sets the tag keys, and the key with which policies forbid sharing outside the organization.
func describeShare(w lookup, r *policy.Request, req proto.Message) {
	tagged(func(w lookup, resource string) []state.Key {
		_, id, _ := strings.Cut(resource, "/")
		return []state.Key{w.key(statev1.Type_TYPE_RESOURCE_SHARE, id)}
	})(w, r, req)
	const external = "ram:RequestedAllowsExternalPrincipals"
	switch m := req.(type) {
	case *ramv1.CreateResourceShareRequest:
		r.SetContext(external, strconv.FormatBool(m.AllowExternalPrincipals == nil || m.GetAllowExternalPrincipals()))
	case *ramv1.UpdateResourceShareRequest:
		if m.AllowExternalPrincipals != nil {
			r.SetContext(external, strconv.FormatBool(m.GetAllowExternalPrincipals()))
		}
	}
}
