package auth

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// stackActions returns the IAM actions that a CloudFormation request needs. Their resources are all stacks
// that the request refers to: by name, by ID, or through a change set, a resource or a drift detection.
func stackActions(w lookup, name string, _ protoreflect.MethodDescriptor, req proto.Message) []action {
	m := req.ProtoReflect()
	var stacks []string
	if stack := text(m, "stack_name"); stack != "" {
		stacks = append(stacks, w.stackARN(stack))
	}
	if set := text(m, "change_set_name"); strings.HasPrefix(set, "arn:") {
		for r := range w.View.List(statev1.Type_TYPE_CHANGE_SET, w.Account, w.Region, "") {
			if described := r.GetChangeSet().GetDescribed(); described.GetChangeSetId() == set {
				stacks = append(stacks, described.GetStackId())
			}
		}
	}
	if physical := text(m, "physical_resource_id"); physical != "" {
		stacks = append(stacks, w.stacksWith(physical)...)
	}
	if m.Descriptor().Fields().ByName("stack_drift_detection_id") != nil {
		for r := range w.View.List(statev1.Type_TYPE_STACK, w.Account, w.Region, "") {
			if r.GetStack().GetDriftDetection() == text(m, "stack_drift_detection_id") {
				stacks = append(stacks, r.GetStack().GetStack().GetStackId())
			}
		}
	}
	if len(stacks) == 0 {
		stacks = []string{"*"}
	}
	return []action{{name, slices.Compact(stacks)}}
}

// stackARN returns the ARN (the stack ID) for a stack name or ID in a request. For a stack that does not
// exist yet, the ARN ends in a wildcard, as on AWS.
func (w lookup) stackARN(given string) string {
	if strings.Contains(given, ":stack/") {
		// Return a stack ID unchanged, because the service matches IDs exactly.
		return given
	}
	name, _, _ := strings.Cut(given, "/")
	for r := range w.View.List(statev1.Type_TYPE_STACK, w.Account, w.Region, name+"/") {
		if stack := r.GetStack().GetStack(); stack.GetStackStatus() != "DELETE_COMPLETE" {
			return stack.GetStackId()
		}
	}
	return partition.ARN("cloudformation", w.Region, w.Account, "stack/"+name+"/*")
}

// stacksWith returns the IDs of the stacks that contain a resource with the given physical ID.
func (w lookup) stacksWith(physical string) []string {
	var stacks []string
	for stack := range w.View.List(statev1.Type_TYPE_STACK, w.Account, w.Region, "") {
		_, uuid, _ := strings.Cut(stack.GetKey().GetId(), "/")
		for r := range w.View.List(statev1.Type_TYPE_STACK_RESOURCE, w.Account, w.Region, uuid+"/") {
			if r.GetStackResource().GetState().GetPhysicalId() == physical {
				stacks = append(stacks, stack.GetStack().GetStack().GetStackId())
			}
		}
	}
	return stacks
}

// describeStack sets the IAM condition keys for the tags of the request and of the stack, and
// CloudFormation's own condition keys.
func describeStack(w lookup, r *policy.Request, req proto.Message) {
	m := req.ProtoReflect()
	requestTags(r, m)
	id := strings.TrimPrefix(pathOf(string(r.Resource)), "stack/")
	tags := tagValues{}
	for _, t := range w.View.Get(w.key(statev1.Type_TYPE_STACK, id)).GetStack().GetStack().GetTags() {
		tags.add(t.GetKey(), t.GetValue())
	}
	tags.set(r, "aws:ResourceTag/")
	if role := text(m, "role_arn"); role != "" {
		arn, _ := w.storedRole(role)
		r.SetContext("cloudformation:RoleArn", partition.Of(w.Region).Local(arn))
	}
	if set := text(m, "change_set_name"); set != "" {
		if _, rest, isARN := strings.Cut(set, ":changeSet/"); isARN {
			set, _, _ = strings.Cut(rest, "/")
		}
		r.SetContext("cloudformation:ChangeSetName", set)
	}
}

// cloudControlActions returns the IAM action for a Cloud Control API request. In policies, these actions
// belong to CloudFormation.
func cloudControlActions(_ lookup, _ string, method protoreflect.MethodDescriptor, _ proto.Message) []action {
	return []action{{"cloudformation:" + string(method.Name()), []string{"*"}}}
}
