package auth

import (
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/model/launch"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/pattern"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

var ec2ID = pattern.Lazy(`^([a-z]+-)+[0-9a-f]+$`)

// ec2Actions returns the IAM actions that an EC2 request needs: the operation itself and, if the request
// tags the resource that it creates, ec2:CreateTags on that resource. See "Grant permission to tag
// resources during creation" in Amazon's guide.
func ec2Actions(w lookup, name string, method protoreflect.MethodDescriptor, req proto.Message) []action {
	if run, ok := req.(*ec2v1.RunInstancesRequest); ok {
		req = w.launched(run)
	}
	m := req.ProtoReflect()
	all := []action{{Name: name, Resources: w.ec2Resources(string(method.Name()), m)}}
	eachMessage(m, func(m protoreflect.Message) {
		if spec, ok := m.Interface().(*ec2v1.TagSpecification); ok && len(spec.GetTags()) > 0 {
			all = append(all, action{Name: "ec2:CreateTags", Resources: []string{w.ec2ARN(spec.GetResourceType(), "*")}})
		}
	})
	return all
}

// launched returns a request to launch instances with the values of its launch template. If the template does
// not exist, it returns the request unchanged, which EC2 then rejects.
func (w lookup) launched(req *ec2v1.RunInstancesRequest) *ec2v1.RunInstancesRequest {
	if full, err := launch.Request(w.View, w.Account, w.Region, req); err == nil {
		return full
	}
	return req
}

func (w lookup) ec2ARN(kind, id string) string {
	return partition.ARN("ec2", w.Region, w.Account, kind+"/"+id)
}

// ec2Resources returns the ARNs of the resources that a request names or creates. Describe operations have
// no specific resource, regardless of their filters.
func (w lookup) ec2Resources(name string, m protoreflect.Message) []string {
	if strings.HasPrefix(name, "Describe") {
		return []string{"*"}
	}
	var all []string
	made := ec2kind.MadeBy(name)
	// The new resource has no ID yet.
	if made != nil {
		all = append(all, w.ec2ARN(made.Name, "*"))
	}
	eachMessage(m, func(m protoreflect.Message) {
		for _, text := range texts(m) {
			if kind := ec2kind.Of(text); kind != nil && ec2ID().MatchString(text) {
				all = append(all, w.ec2ARN(kind.Name, text))
			} else {
				all = append(all, w.meant(text)...)
			}
		}
	})
	if made == nil {
		all = slices.Concat(all, w.groupsNamed(m), w.othersNamed(m))
	}
	if len(all) == 0 {
		return []string{"*"}
	}
	return all
}

// meant resolves an association ID or a public address to the ARN of the resource that it belongs to.
func (w lookup) meant(text string) []string {
	kind, digits, _ := strings.Cut(text, "-")
	switch _, err := netip.ParseAddr(text); {
	case kind == "rtbassoc":
		for r := range w.View.List(statev1.Type_TYPE_ROUTE_TABLE, w.Account, w.Region, "") {
			for _, a := range r.GetRouteTable().GetAssociations() {
				if a.GetRouteTableAssociationId() == text {
					return []string{w.ec2ARN("route-table", r.GetRouteTable().GetRouteTableId())}
				}
			}
		}
		// The association of a VPC's main route table has the same digits in its ID as that table.
		return []string{w.ec2ARN("route-table", "rtb-"+digits)}
	case kind == "aclassoc":
		for r := range w.View.List(statev1.Type_TYPE_NETWORK_ACL, w.Account, w.Region, "") {
			for _, a := range r.GetNetworkAcl().GetAssociations() {
				if a.GetNetworkAclAssociationId() == text {
					return []string{w.ec2ARN("network-acl", r.GetNetworkAcl().GetNetworkAclId()), w.ec2ARN("subnet", a.GetSubnetId())}
				}
			}
		}
		// This is a subnet's implicit association with the VPC's default ACL.
		return []string{w.ec2ARN("subnet", "subnet-"+digits)}
	case kind == "iip":
		for r := range w.View.List(statev1.Type_TYPE_INSTANCE, w.Account, w.Region, "") {
			if r.GetInstance().GetProfileAssociationId() == text {
				return []string{w.ec2ARN("instance", r.GetKey().GetId())}
			}
		}
	case kind == "eipassoc" || err == nil:
		for r := range w.View.List(statev1.Type_TYPE_ADDRESS, w.Account, w.Region, "") {
			if a := r.GetAddress(); a.GetAssociationId() == text || a.GetPublicIp() == text {
				return []string{w.ec2ARN("elastic-ip", a.GetAllocationId())}
			}
		}
	}
	return nil
}

// groupsNamed returns the security groups, in all VPCs, that have the group name given in a request. The
// request could refer to any of them.
func (w lookup) groupsNamed(m protoreflect.Message) (all []string) {
	name := text(m, "group_name")
	if name == "" {
		return nil
	}
	for r := range w.View.List(statev1.Type_TYPE_SECURITY_GROUP, w.Account, w.Region, "") {
		if g := r.GetSecurityGroup().GetGroup(); g.GetGroupName() == name {
			all = append(all, w.ec2ARN("security-group", g.GetGroupId()))
		}
	}
	return all
}

// othersNamed returns the launch template and the key pair that a request refers to by name.
func (w lookup) othersNamed(m protoreflect.Message) (all []string) {
	if ref, ok := m.Interface().(launch.TemplateRef); ok && ref.GetLaunchTemplateName() != "" {
		if r, err := launch.Template(w.View, w.Account, w.Region, ref); err == nil {
			all = append(all, w.ec2ARN("launch-template", r.GetKey().GetId()))
		}
	}
	if name := text(m, "key_name"); name != "" {
		all = append(all, w.ec2ARN("key-pair", name))
	}
	return all
}

// describeEC2 sets EC2's IAM condition keys for one resource of a request. For a resource that the request
// creates, the tag keys come from the request. For an existing resource, they come from its stored tags.
func (w lookup) describeEC2(r *policy.Request, m protoreflect.Message) {
	r.SetContext("ec2:Region", w.Region)
	kind, id, _ := strings.Cut(pathOf(string(r.Resource)), "/")
	operation := strings.TrimSuffix(string(m.Descriptor().Name()), "Request")
	if r.Action == "ec2:CreateTags" && operation != "CreateTags" {
		r.SetContext("ec2:CreateAction", operation)
	}
	if e, ok := m.Interface().(*ec2v1.CreateVpcEndpointRequest); ok && id == "*" {
		r.SetContext("ec2:VpceServiceName", e.GetServiceName())
	}
	if ec2kind.MadeBy(operation) == nil || id == "*" {
		requestTags(r, m)
	}
	tags := tagValues{}
	for _, t := range w.ec2Tags(kind, id) {
		tags.add(t.GetKey(), t.GetValue())
	}
	tags.set(r, "aws:ResourceTag/")
	tags.set(r, "ec2:ResourceTag/")
}

// ec2Tags returns the tags of an existing resource, or nil if there is none.
func (w lookup) ec2Tags(name, id string) []*ec2v1.Tag {
	kind := ec2kind.Named(name)
	if kind == nil || id == "*" {
		return nil
	}
	for r := range kind.Records(w.View, w.Account, w.Region) {
		if tags := kind.Tags(r, id); tags != nil {
			return *tags
		}
		// The ARN of a key pair has its name.
		if pair := r.GetKeyPair(); pair.GetKeyName() == id {
			return pair.GetTags()
		}
	}
	return nil
}
