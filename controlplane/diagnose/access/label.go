package access

import (
	"strconv"
	"strings"
	"sync"

	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/internal/pattern"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// labels names resources in a way that is the same on every cluster to which a project is deployed.
type labels struct {
	// byID holds a name for every visible resource of the kinds in labelledKinds.
	byID map[string]string
	// inCommands holds the names that commands accept in place of IDs.
	inCommands map[string]string
	resources  map[label.Kind][]*label.Resource
	// logicalIDs returns the logical ID of each resource that a stack has created, by its physical ID.
	logicalIDs func() map[string]string
	// principals returns the name of each role and user, by its unique ID.
	principals func() map[string]string
}

var labelledKinds = []label.Kind{
	label.VPC, label.Subnet, label.SecurityGroup, label.Instance, label.Endpoint, label.Function, label.API,
}

func newLabels(s *Survey) *labels {
	l := &labels{byID: map[string]string{}, inCommands: map[string]string{}, resources: map[label.Kind][]*label.Resource{}}
	for _, kind := range labelledKinds {
		l.resources[kind] = label.Of(s.View, kind, s.IsVisible).All()
		if kind != label.Subnet && kind != label.SecurityGroup {
			l.add(l.resources[kind])
			continue
		}
		// The name of a subnet or a security group follows that of its VPC, so other VPCs cannot make it ambiguous.
		byVPC := map[string][]*label.Resource{}
		for _, r := range l.resources[kind] {
			vpc, _, _ := strings.Cut(r.Record.GetKey().GetId(), "/")
			byVPC[vpc] = append(byVPC[vpc], r)
		}
		for _, resources := range byVPC {
			l.add(resources)
		}
	}
	l.logicalIDs = sync.OnceValue(func() map[string]string {
		ids := map[string]string{}
		for r := range s.View.All(statev1.Type_TYPE_STACK_RESOURCE) {
			if resource := r.GetStackResource(); s.IsVisible(r) {
				ids[resource.GetState().GetPhysicalId()] = resource.GetLogicalId()
			}
		}
		return ids
	})
	l.principals = sync.OnceValue(func() map[string]string {
		names := map[string]string{}
		for r := range s.View.All(statev1.Type_TYPE_ROLE) {
			if s.IsVisible(r) {
				names[r.GetRole().GetId()] = r.GetRole().GetName()
			}
		}
		for r := range s.View.All(statev1.Type_TYPE_USER) {
			if s.IsVisible(r) {
				names[r.GetUser().GetId()] = r.GetUser().GetName()
			}
		}
		return names
	})
	return l
}

// add names resources among which names must be unique. A resource without a label gets a description, which its region,
// its account and at last a number make unique.
func (l *labels) add(resources []*label.Resource) {
	taken := map[string]int{}
	var unlabelled []*label.Resource
	for _, r := range resources {
		if r.Label == "" {
			unlabelled = append(unlabelled, r)
			continue
		}
		l.byID[r.ID] = r.Label
		l.inCommands[r.ID] = r.Label
		taken[r.Label]++
	}
	sortBy(unlabelled, func(r *label.Resource) uint64 { return r.Record.GetCreateIndex() })
	forms := func(r *label.Resource) []string {
		text := l.describe(r.Record)
		inRegion := r.Record.GetKey().GetRegion() + "/" + text
		return []string{text, inRegion, r.Record.GetKey().GetAccount() + "/" + inRegion}
	}
	for _, r := range unlabelled {
		for _, form := range forms(r) {
			taken[form]++
		}
	}
	numbers := map[string]int{}
	for _, r := range unlabelled {
		all := forms(r)
		for _, form := range all {
			if taken[form] == 1 && l.byID[r.ID] == "" {
				l.byID[r.ID] = form
			}
		}
		if l.byID[r.ID] == "" {
			numbers[all[0]]++
			l.byID[r.ID] = all[0] + "#" + strconv.Itoa(numbers[all[0]])
		}
	}
}

// describe returns what tells a resource without a label from most others.
func (l *labels) describe(r *statev1.Record) string {
	switch {
	case r.GetVpc().GetVpc().GetIsDefault():
		return "default"
	case r.GetVpc() != nil:
		return r.GetVpc().GetVpc().GetCidrBlock()
	case r.GetSubnet() != nil:
		return r.GetSubnet().GetCidrBlock()
	case r.GetSecurityGroup() != nil:
		return label.WithoutGeneratedParts(r.GetSecurityGroup().GetGroup().GetGroupName())
	case r.GetInstance() != nil:
		instance := r.GetInstance().GetInstance()
		return l.of(instance.GetVpcId()) + "/" + l.of(instance.GetSubnetId())
	case r.GetVpcEndpoint() != nil:
		endpoint := r.GetVpcEndpoint().GetEndpoint()
		return l.of(endpoint.GetVpcId()) + "/" + endpoint.GetServiceName()[strings.LastIndex(endpoint.GetServiceName(), ".")+1:]
	case r.GetRestApi() != nil:
		return label.WithoutGeneratedParts(r.GetRestApi().GetName())
	}
	return label.WithoutGeneratedParts(r.GetKey().GetId())
}

// of returns the name of a resource, or its ID if the resource is not visible.
func (l *labels) of(id string) string {
	if name := l.byID[id]; name != "" {
		return name
	}
	return id
}

var word = pattern.Lazy(`[\w+=,.@-]+`)

// replaceIDs replaces the IDs and the generated names in a text by names in braces.
func (l *labels) replaceIDs(text string) string {
	return word().ReplaceAllStringFunc(text, func(w string) string {
		if name := l.byID[w]; name != "" {
			return "{" + name + "}"
		}
		if name := l.principals()[w]; name != "" {
			return "{ID of " + strings.Trim(l.replaceIDs(name), "{}") + "}"
		}
		stable := label.WithoutGeneratedParts(w)
		switch logical := l.logicalIDs()[w]; {
		case stable != w && logical != "":
			return "{" + logical + "}"
		case strings.HasPrefix(w, "vpc"):
			// The ID belongs to no resource of the project, so the user has written it.
			return w
		}
		return stable
	})
}

// Label returns the name of a resource that is the same on every cluster, or its ID if the resource is not visible.
func (s *Survey) Label(id string) string { return s.labels.of(id) }
