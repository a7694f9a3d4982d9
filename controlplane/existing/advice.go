package existing

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/display/wording"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Advice says what a failed deployment has missed.
type Advice struct {
	// Absent names the resources that the cluster does not have.
	Absent []string
	// Commands lists the lines for a shell that export the absent resources. They only read, and decrypt nothing.
	Commands []string
	// Misplaced holds a sentence for each resource that was looked for in the wrong account or region.
	Misplaced []string
	// Collisions lists the operations that failed because their resource existed, if resources were loaded.
	Collisions []string
}

// Advise compares the misses with the state after the deployment. loaded lists what was loaded before it, and dir is the
// directory to which the commands write, as a word for a shell.
func (m *Misses) Advise(v *state.View, loaded []*adminv1.ExistingCount, dir string) Advice {
	m.mu.Lock()
	defer m.mu.Unlock()
	var advice Advice
	if len(loaded) > 0 {
		advice.Collisions = slices.Clone(m.collisions)
	}
	ec2Places := placesOfEC2Resources(v)
	var absent []miss
	for _, one := range m.missed {
		places := one.placesIn(v, ec2Places, loaded)
		isThere := slices.Contains(places, one.place)
		switch {
		case m.created[one.reference] || isThere && one.id != "":
		case isThere || len(places) == 0:
			absent = append(absent, one)
			advice.Absent = appendNew(advice.Absent, one.String()+" in "+one.place.String())
		default:
			advice.Misplaced = appendNew(advice.Misplaced,
				"The command looked for "+one.String()+" in "+one.place.String()+", but the files are for "+places[0].String()+".")
		}
	}
	advice.Commands = exportCommands(absent, dir)
	return advice
}

func (one miss) String() string {
	switch {
	case one.id != "":
		return "the " + one.kind.noun + " " + wording.Word(one.id)
	case one.search != "":
		return "the " + one.kind.noun + " that matches " + wording.Quoted(one.search)
	}
	return "a " + one.kind.noun
}

// placesIn returns the places that have the missed resource. For a search, it returns those into which resources of the
// kind were loaded.
func (one miss) placesIn(v *state.View, ec2Places map[string]Place, loaded []*adminv1.ExistingCount) (places []Place) {
	var records []*statev1.Record
	withID := func(t statev1.Type, id string) []*statev1.Record {
		return v.WherePrefix(t, id, func(r *statev1.Record) bool { return r.GetKey().GetId() == id })
	}
	switch {
	case one.id == "":
		for _, c := range loaded {
			if c.GetKind() == one.kind.noun {
				places = append(places, Place{c.GetAccount(), c.GetRegion()})
			}
		}
	case one.kind.ec2 != nil:
		if at, found := ec2Places[one.id]; found {
			places = append(places, at)
		}
	case one.kind == hostedZones:
		records = withID(statev1.Type_TYPE_HOSTED_ZONE, one.id)
	case one.kind == roles:
		records = withID(statev1.Type_TYPE_ROLE, strings.ToLower(one.id))
	case one.kind == certificates:
		records = withID(statev1.Type_TYPE_ACM_CERTIFICATE, certificateID(one.id))
	case one.kind == parameters:
		records = withID(statev1.Type_TYPE_PARAMETER, one.id)
	case one.kind == layers:
		prefix := one.id + ":"
		if name, version := splitLayerARN(one.id); name != "" {
			prefix = execution.VersionID(name, version)
		}
		records = slices.Collect(v.FindPrefix(statev1.Type_TYPE_LAYER_VERSION, "", prefix))
	}
	for _, r := range records {
		places = append(places, placeOfRecord(r))
	}
	return places
}

func exportCommands(absent []miss, dir string) (lines []string) {
	for _, one := range absent {
		if one.kind.isNetwork {
			lines = appendNew(lines, exportNetwork(dir, one.place.Region, vpcsToExport(absent, one.place.Region)...)...)
			continue
		}
		layerName, _ := splitLayerARN(one.id)
		lines = appendNew(lines, one.kind.commands(dir, one.place.Region, cmp.Or(layerName, one.id))...)
	}
	return lines
}

// vpcsToExport returns the IDs of the VPCs that the misses in a region name, or nil if the whole region is needed. It
// assumes that a subnet or a group lies in a VPC that was missed with it.
func vpcsToExport(absent []miss, region string) (ids []string) {
	for _, one := range absent {
		switch {
		case one.place.Region != region:
		case one.vpc != "":
			ids = appendNew(ids, one.vpc)
		case one.kind == vpcs && one.id == "":
			return nil
		case one.kind == vpcs:
			ids = appendNew(ids, one.id)
		}
	}
	return ids
}

// MainPlace returns the account into which most resources were loaded, and the region that has most of that account's
// resources. Both are empty if nothing but cross-account roles was loaded.
func MainPlace(loaded []*adminv1.ExistingCount) Place {
	accounts := map[string]int{}
	for _, c := range loaded {
		if c.GetKind() != crossAccountRole {
			accounts[c.GetAccount()] += int(c.GetCount())
		}
	}
	account := mostFrequent(accounts)
	regions := map[string]int{}
	for _, c := range loaded {
		if c.GetAccount() == account && c.GetRegion() != "" {
			regions[c.GetRegion()] += int(c.GetCount())
		}
	}
	return Place{account, mostFrequent(regions)}
}
