package existing

import (
	"cmp"
	"path"
	"slices"
)

// participant returns the account with which a VPC is shared, if the files show the VPC as that account sees it. Otherwise
// it returns "". profile is the account of the user's AWS settings, or "".
//
// Everything in a VPC is stored in one account, so a shared VPC is loaded into the participant's.
func (all *inventory) participant(vpc *item, profile string) string {
	owner := statedPlace(vpc.value).Account
	if owner == "" || owner == profile {
		return ""
	}
	members := map[string]int{}
	isOwnersView := false
	for _, it := range all.items[securityGroups] {
		if vpcOf(it.value) != vpc.id {
			continue
		}
		if account := cmp.Or(statedPlace(it.value).Account, owner); account != owner {
			members[account]++
		}
		// Only the owner sees the default group, and also sees the groups of all participants.
		isOwnersView = isOwnersView || it.decoded.(*securityGroup).comesWithVPC()
	}
	exporter := all.exporter(path.Dir(vpc.file))
	hasGroupList := slices.ContainsFunc(all.pages, func(p page) bool {
		return p.kind == securityGroups && path.Dir(p.file) == path.Dir(vpc.file) && !p.hasMore()
	})
	switch {
	case members[cmp.Or(profile, exporter)] > 0:
		return cmp.Or(profile, exporter)
	case isOwnersView || exporter == owner:
		return ""
	case len(members) > 0:
		return mostFrequent(members)
	case vpc.isExported() && hasGroupList:
		return cmp.Or(exporter, profile)
	}
	return ""
}

// exporter returns the account that has exported a directory, as far as resources that cannot be shared show it, or "".
func (all *inventory) exporter(dir string) string {
	accounts := map[string]int{}
	for _, it := range slices.Concat(all.items[roles], all.items[certificates], all.items[securityGroups]) {
		group, isGroup := it.decoded.(*securityGroup)
		if isGroup && !group.comesWithVPC() || path.Dir(it.file) != dir || trustedAccount(it) != "" {
			continue
		}
		if account := statedPlace(it.value).Account; account != "" {
			accounts[account]++
		}
	}
	return mostFrequent(accounts)
}
