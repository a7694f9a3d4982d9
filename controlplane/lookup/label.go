package lookup

import (
	"strings"

	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// AllLabels returns the labels of a kind in all accounts.
func AllLabels(v *state.View, kind label.Kind) *label.Set {
	return label.Of(v, kind, func(*statev1.Record) bool { return true })
}

// Labels returns the labels of the resources that a caller may use.
func (s Scope) Labels(kind label.Kind) *label.Set {
	return label.Of(s.View, kind, func(r *statev1.Record) bool { return s.MayUse(r) })
}

// labelsInVPC returns the labels of a VPC's subnets or security groups. Other VPCs cannot make a name ambiguous.
func labelsInVPC(v *state.View, vpc string, kind label.Kind) *label.Set {
	return label.Of(v, kind, func(r *statev1.Record) bool { return strings.HasPrefix(r.GetKey().GetId(), vpc+"/") })
}

// SubnetID returns the ID of the subnet in a VPC that has a label. It returns any other name unchanged.
func SubnetID(v *state.View, vpc, name string) (string, error) {
	if name == "" {
		return "", nil
	}
	return labelsInVPC(v, vpc, label.Subnet).ID(name)
}

// GroupIDs replaces the labels among the names of a VPC's security groups by IDs. A group's own name takes precedence.
func GroupIDs(v *state.View, vpc string, names []string) ([]string, error) {
	if len(names) == 0 {
		return nil, nil
	}
	groups := labelsInVPC(v, vpc, label.SecurityGroup)
	isGroupName := map[string]bool{}
	for _, r := range groups.All() {
		isGroupName[r.Record.GetSecurityGroup().GetGroup().GetGroupName()] = true
	}
	var ids []string
	for _, name := range names {
		id, err := groups.ID(name)
		if isGroupName[name] {
			id = name
		} else if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}
