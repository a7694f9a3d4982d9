package existing

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Place is an account and a region.
type Place struct{ Account, Region string }

func (p Place) String() string {
	if p.Region == "" {
		return "account " + p.Account
	}
	return "account " + p.Account + ", " + p.Region
}

// or fills the empty fields of p from another place.
func (p Place) or(other Place) Place {
	return Place{cmp.Or(p.Account, other.Account), cmp.Or(p.Region, other.Region)}
}

func (p Place) key(t statev1.Type, id string) state.Key {
	return state.Key{Type: t, Account: p.Account, Region: p.Region, ID: id}
}

func placeOfRecord(r *statev1.Record) Place {
	return Place{r.GetKey().GetAccount(), r.GetKey().GetRegion()}
}

// splitARN returns the service, the place and the resource of an ARN. They are empty for another string.
func splitARN(arn string) (service string, at Place, resource string) {
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 || parts[0] != "arn" {
		return "", Place{}, ""
	}
	if envelope.IsAccount(parts[4]) {
		at.Account = parts[4]
	}
	if partition.HasFormOfRegion(parts[3]) {
		at.Region = parts[3]
	}
	return parts[2], at, parts[5]
}

var regionInName = pattern.Lazy(`\b[a-z]{2,4}(-[a-z]+)+-\d+`)

// statedPlace returns as much of its place as a description shows.
func statedPlace(v *document.Value) Place {
	_, inARN, _ := splitARN(textOf(v, "Arn", "SubnetArn", "SecurityGroupArn", "CertificateArn", "LayerVersionArn"))
	region := regionInName().FindString(textOf(v, "Region", "AvailabilityZone", "ServiceName"))
	return inARN.or(Place{textOf(v, "OwnerId"), region})
}

// vpcOf returns the ID of the VPC that a description belongs to, or "".
func vpcOf(v *document.Value) string {
	if attachments := member(v, "Attachments"); attachments != nil && len(attachments.Items) > 0 {
		v = attachments.Items[0]
	}
	return textOf(v, "VpcId")
}

// locate gives each item its place. The output of many commands names no region, and that of some no account.
//
// Everything in a VPC shares the VPC's place, which any of those resources can show. Otherwise the place that is most
// frequent in the file's directory applies, then the one that is most frequent in all files, and finally fallback.
func (all *inventory) locate(fallback Place, profile string) {
	ofVPC := all.statedPlacesOfVPCs()
	for _, it := range all.items[vpcs] {
		if account := all.participant(it, profile); account != "" {
			ofVPC[it.id] = Place{account, ofVPC[it.id].Region}
			all.notes = appendNew(all.notes, it.id+" is shared with account "+account+", and only that account sees it here.")
		}
	}
	overall := newCensus()
	ofDirectory := map[string]*census{}
	for _, k := range kinds {
		for _, it := range all.items[k] {
			it.place = ofVPC[vpcOf(it.value)].or(statedPlace(it.value))
			dir := path.Dir(it.file)
			if ofDirectory[dir] == nil {
				ofDirectory[dir] = newCensus()
			}
			ofDirectory[dir].add(it)
			overall.add(it)
		}
	}
	fallback = overall.mostFrequent().or(fallback)
	usual := map[string]Place{}
	for dir, c := range ofDirectory {
		usual[dir] = c.mostFrequent().or(fallback)
	}
	for _, k := range kinds {
		for _, it := range all.items[k] {
			it.place = it.place.or(usual[path.Dir(it.file)])
			if k.isGlobal {
				it.place.Region = ""
			}
		}
	}
}

// trustedPlace returns the account that most cross-account roles trust. It is empty if there are none.
func (all *inventory) trustedPlace() Place {
	accounts := map[string]int{}
	for _, it := range all.items[roles] {
		if account := trustedAccount(it); account != "" {
			accounts[account]++
		}
	}
	return Place{Account: mostFrequent(accounts)}
}

func (all *inventory) statedPlacesOfVPCs() map[string]Place {
	places := map[string]Place{}
	add := func(v *document.Value) {
		if id := vpcOf(v); id != "" {
			places[id] = places[id].or(statedPlace(v))
		}
	}
	for _, k := range kinds {
		for _, it := range all.items[k] {
			add(it.value)
			add(member(it.value, "RequesterVpcInfo"))
			add(member(it.value, "AccepterVpcInfo"))
		}
	}
	return places
}

// census counts how many items are known to be in each account and region.
type census struct{ accounts, regions map[string]int }

func newCensus() *census { return &census{map[string]int{}, map[string]int{}} }

func (c *census) add(it *item) {
	if it.place.Account != "" && trustedAccount(it) == "" {
		c.accounts[it.place.Account]++
	}
	// Only the network counts, because certificates for CloudFront are in us-east-1 wherever the application is.
	if it.place.Region != "" && it.kind.isNetwork {
		c.regions[it.place.Region]++
	}
}

func (c *census) mostFrequent() Place {
	return Place{mostFrequent(c.accounts), mostFrequent(c.regions)}
}

func mostFrequent(counts map[string]int) (best string) {
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if counts[name] > counts[best] {
			best = name
		}
	}
	return best
}
